/** What the graph tells its host, which is the workbench or a report. These messages stay in the page. */
export type ToHost =
  | { t: "hello" }
  | { t: "select"; node: string | null }
  | { t: "group"; nodes: string[]; name: string }
  | { t: "search"; text: string };
