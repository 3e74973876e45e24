// The icons of pages and states, from Lucide. Each stands beside a word, so screen readers skip it.

import { html } from "htm/preact";
import {
  ArrowLeftRight,
  Bot,
  Check,
  FlaskConical,
  GitPullRequest,
  Inbox,
  List,
  MessageCircleQuestionMark,
  Minus,
  Pause,
  PencilLine,
  Play,
  RefreshCw,
  Server,
  TriangleAlert,
  Unplug,
  Workflow,
  X,
} from "lucide-preact";

const ICONS = {
  Decide: Inbox,
  Run: Workflow,
  Studies: FlaskConical,
  Runs: List,
  Compare: ArrowLeftRight,
  Agents: Bot,
  Workers: Server,
  Drafts: PencilLine,
  RUNNING: Play,
  PAUSED: Pause,
  SUCCEEDED: Check,
  FAILED: X,
  CANCELLED: Minus,
  orphaned: Unplug,
  unmet: TriangleAlert,
  outdated: RefreshCw,
  proposal: GitPullRequest,
  question: MessageCircleQuestionMark,
};

/** @param {{ name: keyof typeof ICONS, size?: number }} props */
export function Icon({ name, size = 14 }) {
  return html`<${ICONS[name]} class="icon" size=${size} strokeWidth=${size > 16 ? 1.75 : 2.25} aria-hidden="true" />`;
}
