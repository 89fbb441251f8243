// The cluster's nodes.
import { isCurrent } from './age.js';
import { change } from './api.js';
import { ask } from './ask.js';
import { find, text } from './dom.js';
import { number, size } from './format.js';
import { Rows } from './rows.js';

const columns = [
  { title: 'Node', header: true, value: (n) => (n.connected ? `${n.id} (this node)` : n.id), note: whereOf },
  { title: 'Role', value: roleOf, note: (n) => (n.leaving ? 'leaving' : ''), bad: (n) => !n.alive && isCurrent() },
  { title: 'Term', class: 'number wide', value: (n) => (n.known ? number(n.term) : '–') },
  {
    title: 'Behind',
    class: 'number',
    tooltip: 'Log entries that other nodes have applied and this one has not',
    value: (n) => (n.known && isCurrent() ? number(n.behind) : '–'),
  },
  {
    title: 'Round trip',
    class: 'wide lines',
    tooltip: 'To each other voter, and the share of round trips that lose a packet',
    value: (n) => n.links?.map(linkOf).join('\n') ?? '–',
    bad: (n) => Boolean(n.links?.some((link) => link.loss_percent)),
  },
  { title: 'Disk free', class: 'number', value: diskOf, bad: (n) => n.disk_low },
  {
    title: 'Actions',
    action: {
      label: 'Make leader',
      describe: (n) => `Make leader: ${n.id}`,
      allowed: (n) => isCurrent() && n.mayTransfer && !n.leads && n.voter && n.alive,
      run: (n) => askToLead(n.id),
    },
  },
];

export class NodeList {
  #rows = new Rows(find('#nodes table'), columns, 'This node is not in a cluster yet.');

  show({ nodes, cluster, may, responds }) {
    this.#rows.show(nodes.map((node) => ({
      key: node.id, ...node, leads: node.id === cluster.leader, connected: node.id === cluster.node, mayTransfer: may.transfer,
      inFleet: Boolean(cluster.fleet), responds,
    })));
    text(find('#fleet'), cluster.fleet?.summary ?? '');
    find('#fleet').hidden = !cluster.fleet || !isCurrent();
  }
}

function whereOf(node) {
  return [node.address, node.zone && `zone ${node.zone}`].filter(Boolean).join(', ');
}

function roleOf(node) {
  if (!node.responds) return 'Unknown';
  if (!node.alive) return isCurrent() ? 'Down' : 'Not reached';
  if (node.leads && isCurrent()) return 'Leader';
  if (node.voter) return 'Voter';
  return node.inFleet ? 'Standby' : 'Non-voter';
}

function linkOf(link) {
  const loss = link.loss_percent ? `, ${link.loss_percent}% loss` : '';
  return `${link.to}: ${link.round_trip_ms ? number(link.round_trip_ms) : '<1'} ms${loss}`;
}

function diskOf(node) {
  if (!node.known || !node.disk_size) return '–';
  return `${size(node.disk_free)}${node.disk_low ? ', low' : ''}`;
}

function askToLead(id) {
  ask({
    title: `Make ${id} the leader?`,
    explanation: 'Locks stay held. Requests pause briefly while the new leader takes over.',
    yes: 'Make leader',
    act: () => change('v1/members', { action: 'transfer', id }),
  });
}
