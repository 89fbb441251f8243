import { connect } from './connection.js';

const SURVEY_TIMEOUT = 500; // how long a new client waits for its other endpoints to name their cluster

/** Resolves to the ID of a node's cluster, or to undefined if it does not name one in time. */
function ask(config, node) {
  return new Promise(resolve => {
    const finish = cluster => {
      clearTimeout(timer);
      connection.destroy();
      resolve(cluster);
    };
    const timer = setTimeout(finish, SURVEY_TIMEOUT).unref();
    const connection = connect(config, node, finish, () => finish());
  });
}

/**
 * Resolves to the cluster of the lowest endpoint that responds, given that the node reached is in cluster.
 * If the endpoints name several clusters, all clients then choose the same one, in whatever order they list them.
 */
export async function chooseCluster(config, reached, cluster) {
  const nodes = [...config.nodes].sort((a, b) => (a.address < b.address ? -1 : 1));
  const clusters = await Promise.all(nodes.map(node => (node === reached ? cluster : ask(config, node))));
  if (new Set(clusters.filter(Boolean)).size > 1) {
    const list = nodes.flatMap(({ address }, i) => (clusters[i] ? [`${address} to ${clusters[i]}`] : [])).join(', ');
    process.emitWarning(`the endpoints belong to different clusters, which would grant the same locks: ${list}. `
      + 'Using only the first; remove the others', 'LockdWarning');
  }
  return clusters.find(Boolean);
}
