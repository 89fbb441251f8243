import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.IOException;
import java.util.Scanner;
import java.util.StringJoiner;
import java.util.concurrent.TimeUnit;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.retry.ExponentialBackoffRetry;
import org.apache.zookeeper.data.Stat;

/** The adapter for Curator's InterProcessMutex. Its arguments are Curator's version and a variant. */
public final class Adapter {
  private final String version;
  private final boolean listen;
  private CuratorFramework client;
  private Mutex mutex;
  private volatile boolean interrupted;

  private Adapter(String version, String variant) {
    this.version = version;
    this.listen = switch (variant) {
      case "default" -> false;
      case "recommended" -> true;
      default -> throw new IllegalArgumentException("the variant must be default or recommended");
    };
  }

  /** Executes all requests on one thread, because a mutex belongs to the thread that acquired it. */
  public static void main(String[] args) throws IOException {
    var adapter = new Adapter(args[0], args[1]);
    var json = new ObjectMapper();
    var lines = new Scanner(System.in);
    while (lines.hasNextLine()) {
      JsonNode request = json.readTree(lines.nextLine());
      ObjectNode response = json.createObjectNode().set("id", request.get("id"));
      try {
        adapter.execute(request, response.put("ok", true));
      } catch (Exception error) { // Curator declares nothing narrower
        response.retain("id").put("error", "unavailable").put("message", error.toString());
      }
      System.out.println(json.writeValueAsString(response));
    }
  }

  private void execute(JsonNode request, ObjectNode response) throws Exception {
    switch (request.get("op").asText()) {
      case "describe" -> describe(response.putObject("service"));
      case "connect" -> connect(request.get("endpoints"), request.get("ttl_ms").asInt());
      case "acquire" -> acquire(request.at("/locks/0/name").asText(), request.get("wait_ms").asLong(), response);
      case "check" -> response.put("ok", mutex.isOwnedByCurrentThread() && !interrupted);
      case "release" -> mutex.release();
    }
  }

  private void describe(ObjectNode service) {
    service.put("name", listen ? "Curator, recommended" : "Curator");
    service.put("settings", listen
        ? "The holder also stops when a listener reports `SUSPENDED` or `LOST`."
        : "The same ZooKeeper servers. `InterProcessMutex` with `ExponentialBackoffRetry(1000, 3)`, used while "
            + "`isOwnedByCurrentThread`. The token is the node's `czxid`.");
    service.put("version", "Curator " + version);
    service.put("advice", "https://curator.apache.org/docs/errors/");
    service.put("servers", 3);
    for (String command : new String[] {"start", "ready", "leader"}) {
      service.put(command, "exec zookeeper/server.sh " + command);
    }
  }

  private void connect(JsonNode endpoints, int ttlMillis) {
    var hosts = new StringJoiner(",");
    endpoints.forEach(host -> hosts.add(host.asText() + ":2181"));
    var retries = new ExponentialBackoffRetry(1000, 3);
    client = CuratorFrameworkFactory.newClient(hosts.toString(), ttlMillis, ttlMillis, retries);
    if (listen) {
      client.getConnectionStateListenable().addListener((source, state) -> {
        if (!state.isConnected()) {
          interrupted = true;
        }
      });
    }
    client.start();
  }

  private void acquire(String name, long waitMillis, ObjectNode response) throws Exception {
    if (mutex == null) {
      mutex = new Mutex("/" + name);
    }
    interrupted = false;
    if (!mutex.acquire(waitMillis, TimeUnit.MILLISECONDS)) {
      response.put("ok", false);
      return;
    }
    try {
      response.putArray("tokens").add(Long.toString(mutex.token()));
    } catch (Exception error) {
      mutex.release(); // or the next acquire would reenter it, without asking a server
      throw error;
    }
  }

  /** Only a subclass can learn which node it holds. */
  private final class Mutex extends InterProcessMutex {
    Mutex(String path) {
      super(client, path);
    }

    long token() throws Exception {
      var node = new Stat();
      client.getData().storingStatIn(node).forPath(getLockPath());
      return node.getCzxid();
    }
  }
}
