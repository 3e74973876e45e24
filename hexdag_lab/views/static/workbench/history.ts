// Keeps the place of a served page in its address, so that a reload, Back and Forward lead there.

import type { GoMessage, ToPage, ToServer } from "../messages.d.ts";

/** `send` gets the message that leads to the place of an earlier or later address. */
export function followHistory(send: (message: GoMessage) => void) {
  let isStep = false; // the viewer has just asked for another place
  addEventListener("popstate", () => {
    const query = new URLSearchParams(location.search);
    const { page = "Run", run, file, node = "", proposal = "", study = "" } = Object.fromEntries(query);
    isStep = false;
    send({ t: "go", page, node, proposal, study, ...(run ? { run } : file && { file }) });
  });
  return {
    said(message: ToServer) {
      isStep ||= message.t === "go";
    },
    heard(message: ToPage) {
      const place = message.t === "show" && message.parts.place;
      if (!place) return;
      const address = new URL(location.href);
      const changed = Object.entries(place).filter(([key, value]) => value !== (address.searchParams.get(key) ?? ""));
      for (const [key, value] of changed) address.searchParams.set(key, value);
      // To select one node after the other is no way that people want to walk back.
      if (isStep && changed.some(([key]) => key !== "node")) history.pushState(null, "", address);
      else history.replaceState(null, "", address);
      isStep = false;
    },
  };
}
