import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ArrayNode;
import dev.restate.client.Client;
import dev.restate.common.*;
import dev.restate.common.function.ThrowingBiFunction;
import dev.restate.sdk.*;
import dev.restate.sdk.HandlerRunner;
import dev.restate.sdk.common.*;
import dev.restate.sdk.endpoint.Endpoint;
import dev.restate.sdk.endpoint.definition.*;
import dev.restate.sdk.endpoint.definition.InvocationRetryPolicy.OnMaxAttempts;
import dev.restate.sdk.http.vertx.RestateHttpServer;
import dev.restate.serde.Serde;
import dev.restate.serde.jackson.JacksonSerdeFactory;
import java.io.IOException;
import java.net.URI;
import java.time.Duration;
import java.util.*;

/** The services of groups 1 to 4: see ../../doc.go. With a URL as its argument, it tests the client library. */
public class Services {
  static final ObjectMapper MAPPER = new ObjectMapper();
  static final Serde<JsonNode> JSON = JacksonSerdeFactory.DEFAULT.create(JsonNode.class);

  static int probe(String name, String note) {
    try (var answer = URI.create(System.getenv("PROBE") + "/" + name + "?" + note).toURL().openStream()) {
      return MAPPER.readTree(answer).asInt();
    } catch (IOException e) {
      throw new IllegalStateException("the probe is broken");
    }
  }

  /** A target is service/handler or service/key/handler. */
  static RequestBuilder<JsonNode, JsonNode> request(String target, JsonNode input) {
    var parts = target.split("/");
    var to = parts.length == 2 ? Target.service(parts[0], parts[1]) : Target.virtualObject(parts[0], parts[1], parts[2]);
    return Request.of(to, JSON, JSON, input);
  }

  static JsonNode perform(ObjectContext ctx, JsonNode script) {
    var results = MAPPER.createArrayNode();
    String sent = null; // the id of the last send
    for (var operation : script) {
      JsonNode first = operation.path(1), second = operation.path(2), third = operation.path(3);
      var name = first.asText();
      var key = StateKey.of(name, JSON);
      switch (operation.get(0).asText()) {
        case "set" -> ctx.set(key, second);
        case "append" -> ctx.set(key, ((ArrayNode) ctx.get(key).orElse(MAPPER.createArrayNode())).add(second));
        case "clear" -> ctx.clear(key);
        case "clearAll" -> ctx.clearAll();
        case "fail" -> throw new TerminalException(first.asInt(), second.asText());
        case "probe" -> probe(name, "");
        case "visit" -> ctx.run(name, Integer.class, () -> probe(name, ctx.request().invocationId().toString()));
        case "send" -> sent = ctx.send(request(name, second), Duration.ofMillis(third.asInt())).invocationId();
        case "echo" -> results.add(first);
        case "get" -> results.add(ctx.get(key).orElse(null));
        case "keys" -> results.addPOJO(new TreeSet<>(ctx.stateKeys()));
        case "call" -> results.add(ctx.call(request(name, second).idempotencyKey(third.textValue())).await());
        case "attach" -> results.add(ctx.invocationHandle(name.isEmpty() ? sent : name, JSON).attach().await());
        case "run" -> {
          var policy = second.isInt() ? RetryPolicy.exponential(Duration.ofMillis(10), 2).setMaxAttempts(second.asInt()) : null;
          results.add(ctx.run(name, Integer.class, policy, () -> probe(name, "")));
        }
        case "all" -> {
          var calls = new ArrayList<DurableFuture<JsonNode>>();
          second.forEach(input -> calls.add(ctx.call(request(name, input))));
          results.addPOJO(calls.stream().map(DurableFuture::await).toList());
        }
        default -> throw new TerminalException(400, "unknown operation " + operation);
      }
    }
    return results;
  }

  static HandlerDefinition<JsonNode, JsonNode> handler(String name, HandlerType type, int attempts, OnMaxAttempts then) {
    ThrowingBiFunction<ObjectContext, JsonNode, JsonNode> function = Services::perform;
    var policy = InvocationRetryPolicy.builder().initialInterval(Duration.ofMillis(10)).maxInterval(Duration.ofMillis(200));
    return HandlerDefinition.of(name, type, JSON, JSON, HandlerRunner.of(function, JacksonSerdeFactory.DEFAULT, null))
        .configure(c -> c.invocationRetryPolicy(policy.maxAttempts(attempts).onMaxAttempts(then)));
  }

  static void serve() {
    var plain = ServiceDefinition.of("Plain", ServiceType.SERVICE, List.of(
        handler("run", HandlerType.SHARED, 100000, OnMaxAttempts.PAUSE),
        handler("pausing", HandlerType.SHARED, 3, OnMaxAttempts.PAUSE),
        handler("dying", HandlerType.SHARED, 3, OnMaxAttempts.KILL)));
    var object = ServiceDefinition.of("Object", ServiceType.VIRTUAL_OBJECT, List.of(
        handler("run", HandlerType.EXCLUSIVE, 100000, OnMaxAttempts.PAUSE),
        handler("shared", HandlerType.SHARED, 100000, OnMaxAttempts.PAUSE)));
    var endpoint = Endpoint.builder().bind(plain).bind(object.configure(c -> c.enableLazyState(System.getenv("LAZY") != null)));
    RestateHttpServer.fromEndpoint(endpoint).listen(Integer.parseInt(System.getenv("PORT")), "127.0.0.1");
  }

  static void useClient(Client client) throws IOException {
    var request = request("Object/library/run", MAPPER.readTree("[[\"echo\",1]]")).idempotencyKey("library");
    var sent = client.send(request, Duration.ofMillis(20));
    var results = List.of(
        sent.attach().response(),
        sent.getOutput().response().getValue(),
        client.call(request).response(),
        client.idempotentInvocationHandle(request.getTarget(), "library", JSON).attach().response());
    if (!results.toString().equals("[[1], [1], [1], [1]]")) {
      throw new AssertionError(results);
    }
  }

  public static void main(String[] arguments) throws IOException {
    if (arguments.length > 0) {
      useClient(Client.connect(arguments[0]));
    } else {
      serve();
    }
  }
}
