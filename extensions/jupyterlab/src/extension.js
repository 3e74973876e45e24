/* The plugin: a side bar with a badge, toasts for new decisions, an item in the status bar, and a command, a launcher tile and
 * a palette entry that open a lab's dashboard in a tab. All data comes from the Jupyter server, see client.js. */

import * as application from '@jupyterlab/application';
import * as apputils from '@jupyterlab/apputils';
import * as coreutils from '@jupyterlab/coreutils';
import * as launcher from '@jupyterlab/launcher';
import * as services from '@jupyterlab/services';
import * as statusbar from '@jupyterlab/statusbar';
import * as ui from '@jupyterlab/ui-components';
import { Widget } from '@lumino/widgets';
import cardStyle from '!../../../hexdag_lab/views/static/workbench/workbench.css?url';
import { Client } from './client.js';
import { el } from './dom.js';
import { improvePlugin } from './improve.ts';
import { News } from './news.ts';
import { sidebar } from './sidebar.js';
import { toast } from './toast.ts';
import './style.css';

const SIDEBAR = 'hexdag-lab:sidebar';
const BADGE = 'hexdag-waiting'; // data attribute of the side bar's tab; style.css shows it as a badge
const DASHBOARD = 'hexdag-lab:dashboard';
const SERVER_PART = 'hexdagSideBar'; // set by the server's extension, which hexdag-lab itself does not install
const ICON = `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 24 24" width="16"><path class="jp-icon3" fill="#616161"
  fill-rule="evenodd" d="M12 1.5 21.1 6.7v10.6L12 22.5 2.9 17.3V6.7zM12 3.8 4.9 7.9v8.2l7.1 4.1 7.1-4.1V7.9zM12 6.4a2.1 2.1 0 1 1
  0 4.2 2.1 2.1 0 0 1 0-4.2zM8.4 12.9a2.1 2.1 0 1 1 0 4.2 2.1 2.1 0 0 1 0-4.2zM15.6 12.9a2.1 2.1 0 1 1 0 4.2 2.1 2.1 0 0 1 0-4.2z"
  /></svg>`;

export default [improvePlugin, plugin()];

function plugin() {
  return {
    id: 'hexdag-lab:plugin',
    description: 'Runs and pending approvals of the labs on this machine.',
    autoStart: true,
    optional: [
      application.ILayoutRestorer, launcher.ILauncher, statusbar.IStatusBar, apputils.ICommandPalette
    ],
    activate(app, restorer, tiles, bar, palette) {
      if (coreutils.PageConfig.getOption(SERVER_PART) !== 'true') return;
      const icon = new ui.LabIcon({ name: 'hexdag-lab:icon', svgstr: ICON });
      const client = new Client(requester(services, coreutils));
      const news = new News();
      const view = sidebar({
        vote: (...ballot) => client.vote(...ballot),
        withdraw: (...request) => client.withdraw(...request),
        act: (...request) => client.act(...request),
        dashboard: lab => app.commands.execute(DASHBOARD, { lab }),
        invite: lab => invite(apputils, Widget, client, lab)
      }, cardStyle);

      const side = new Widget({ node: view.node });
      side.id = SIDEBAR;
      side.title.icon = icon;
      side.title.caption = 'hexdag-lab: runs and approvals';
      app.shell.add(side, 'left', { rank: 900 });
      restorer?.add(side, SIDEBAR);
      const review = proposal => {
        app.shell.activateById(SIDEBAR);
        if (proposal) view.reveal(proposal);
      };
      app.commands.addCommand('hexdag-lab:review', { label: 'Show pending approvals', icon, execute: () => review() });
      const reconnectTabs = addDashboard(app, apputils, client, news, icon, restorer);
      tiles?.add({ command: DASHBOARD, category: 'Other', rank: 900 });
      palette?.addItem({ command: DASHBOARD, category: 'hexdag-lab' });
      palette?.addItem({ command: 'hexdag-lab:review', category: 'hexdag-lab' });
      const status = statusItem(Widget, () => review());
      bar?.registerStatusItem('hexdag-lab:status', { item: status, align: 'left', rank: 90 });

      client.follow((state, error) => {
        view.update(state, error);
        if (state === null) return;
        for (const decision of news.take(state)) toast(decision.text, () => review(decision.id), () => news.waits(decision));
        reconnectTabs();
        const { running, waiting } = news;
        const need = waiting === 1 ? 'needs' : 'need';
        const { [BADGE]: _, ...others } = side.title.dataset;
        side.title.dataset = waiting ? { ...others, [BADGE]: String(waiting) } : others;
        side.title.caption = waiting ? `hexdag-lab: ${waiting} ${need} your decision` : 'hexdag-lab: runs and approvals';
        status.node.textContent = running || waiting ? `⬡ ${running} running${waiting ? ` · ${waiting} ${need} you` : ''}` : '';
      });
    }
  };
}

function requester(services, coreutils) {
  const settings = services.ServerConnection.makeSettings();
  const base = coreutils.URLExt.join(settings.baseUrl, 'hexdag-lab/');
  return (path, init) => services.ServerConnection.makeRequest(base + path, init, settings);
}

function statusItem(Widget, review) {
  const node = Object.assign(document.createElement('button'), { className: 'hexdag-status', type: 'button', onclick: review });
  node.title = 'hexdag-lab: show pending approvals';
  return new Widget({ node });
}

/** Lets an agent of JupyterLab's chat look at a lab and propose, once the user has seen what that changes. */
async function invite(apputils, Widget, client, lab) {
  const label = 'It looks at runs and proposes changes; you decide.';
  const { value } = await apputils.InputDialog.getText({ title: 'Which agent of the chat?', label, text: 'claude', okLabel: 'Next' });
  const agent = value?.trim();
  if (!agent) return;
  try {
    const body = new Widget({ node: el('pre', {}, await client.invite(lab, agent, false)) });
    const buttons = [apputils.Dialog.cancelButton(), apputils.Dialog.okButton({ label: 'Invite' })];
    const { button } = await apputils.showDialog({ title: `Invite ${agent}? This is added to your settings:`, body, buttons });
    if (!button.accept) return;
    await client.invite(lab, agent, true);
    apputils.Notification.success(`${agent} is invited. Open a new chat to ask for something.`, { autoClose: 8000 });
  } catch (error) {
    apputils.Notification.error(`hexdag-lab: ${error.message}`, { autoClose: 15000 });
  }
}

/** Adds the command that opens a lab's dashboard in a tab. A reload of the page restores the tab.
 * Returns a function that reloads the tabs whose labs have a new server, as after a restart of their kernels. */
function addDashboard(app, apputils, client, news, icon, restorer) {
  const tracker = new apputils.WidgetTracker({ namespace: 'hexdag-lab' });
  const labs = new WeakMap(), servers = new WeakMap();
  app.commands.addCommand(DASHBOARD, {
    label: ({ isPalette }) => (isPalette ? 'Open the dashboard' : 'hexdag-lab dashboard'),
    caption: 'Graph, proposals, versions, agents and workers of a lab',
    icon,
    async execute({ lab } = {}) {
      const chosen = lab ?? (await choose(apputils, news.labs));
      if (chosen === undefined) return;
      const open = tracker.find(widget => labs.get(widget) === chosen);
      if (open) return app.shell.activateById(open.id);
      const content = new apputils.IFrame({ sandbox: ['allow-scripts', 'allow-same-origin', 'allow-forms', 'allow-downloads'] });
      const widget = new apputils.MainAreaWidget({ content });
      widget.id = `hexdag-lab-dashboard-${chosen}`;
      widget.title.label = news.labs.find(found => found.id === chosen)?.name ?? 'hexdag-lab';
      widget.title.icon = icon;
      widget.title.closable = true;
      labs.set(widget, chosen);
      try {
        content.url = await client.dashboard(chosen);
      } catch (error) {
        apputils.Notification.error(`hexdag-lab: ${error.message}`, { autoClose: 15000 });
        return;
      }
      app.shell.add(widget, 'main');
      await tracker.add(widget);
      app.shell.activateById(widget.id);
    }
  });
  restorer?.restore(tracker, {
    command: DASHBOARD,
    args: widget => ({ lab: labs.get(widget) }),
    name: widget => labs.get(widget)
  });
  return () => tracker.forEach(async widget => {
    const lab = news.labs.find(found => found.id === labs.get(widget));
    if (!lab?.server || lab.server === servers.get(widget)) return;
    servers.set(widget, lab.server);
    const url = await client.dashboard(lab.id).catch(() => widget.content.url);
    if (url !== widget.content.url) widget.content.url = url;
  });
}

async function choose(apputils, labs) {
  if (labs.length === 0) {
    apputils.Notification.info('hexdag-lab: no lab is open here. Open one with hx.Lab() in a notebook.', { autoClose: 8000 });
    return undefined;
  }
  if (labs.length === 1) return labs[0].id;
  const items = labs.map(lab => `${lab.name} (${lab.where})`);
  const { value } = await apputils.InputDialog.getItem({ title: 'Which lab?', items });
  return value === null ? undefined : labs[items.indexOf(value)].id;
}
