import type { GoMessage, ToServer } from "../messages";

type Action<Message = ToServer> = Message extends { t: "do" } ? Omit<Message, "t" | "n"> : never;

/** Shows another page, run or node. */
export type Go = (change: Omit<GoMessage, "t">) => void;

/** Sends an action. The answer is a text for the user, which is empty if there is nothing to say. */
export type Acts = (action: Action) => Promise<string>;

/** As `Acts`, for the actions of a card. One that has worked, and yet has something to say, answers with a remark. */
export type CardActs = (action: Action) => Promise<string | { remark: string }>;
