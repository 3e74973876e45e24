// A client of another make, the protocol's SDK for JavaScript: node other_client.mjs COMMAND…
// It starts the server, calls a tool for each line of standard input, {"name", "arguments"}, and prints the answer's text.
import { createInterface } from "node:readline";
import { Client } from "@modelcontextprotocol/sdk/client/index.js";
import { StdioClientTransport } from "@modelcontextprotocol/sdk/client/stdio.js";

const [command, ...args] = process.argv.slice(2);
const client = new Client({ name: "other", version: "1" });
await client.connect(new StdioClientTransport({ command, args }));
for await (const line of createInterface({ input: process.stdin })) {
  const answer = await client.callTool(JSON.parse(line));
  console.log(JSON.stringify(answer.content[0].text));
}
await client.close();
