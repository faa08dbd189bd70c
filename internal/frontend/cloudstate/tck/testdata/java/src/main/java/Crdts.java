import static java.util.stream.Collectors.joining;

import crdts.Schema.Request;
import crdts.Schema.Response;
import io.cloudstate.javasupport.crdt.*;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/** The services of crdts.proto. */
@SuppressWarnings("unchecked")
public abstract class Crdts {
  /** Has no value before the first change. */
  @CrdtEntity
  public static final class Values extends Crdts {
    @CommandHandler
    public Request announce(Request request) {
      return request;
    }

    @CommandHandler
    public Request relay(Request request) {
      return request;
    }

    @CommandHandler
    public Request drop(Request request) {
      return request;
    }
  }

  /** Gets a new Vote from the library if it has none. */
  @CrdtEntity
  public static final class Votes extends Crdts {
    public Votes(Vote vote) {}
  }

  @CommandHandler
  public Response change(Request request, CommandContext context) {
    for (var step : request.getChange().split("; ")) {
      var words = List.of(step.split(" "));
      switch (step) {
        case "" -> {}
        case "throw" -> throw new IllegalStateException("thrown");
        case "fail" -> throw context.fail("boom");
        case "delete" -> context.delete();
        default -> apply(context.state(Crdt.class).orElseGet(() -> create(context, words.get(0))), words);
      }
    }
    return respond(context);
  }

  @CommandHandler
  public Response watch(Request request, StreamedCommandContext<Response> context) {
    context.onChange(changed -> {
      var response = respond(changed);
      if (response.getText().equals(request.getFailAt())) {
        throw changed.fail("boom");
      }
      if (response.getText().equals(request.getEndAt())) {
        changed.endStream();
      }
      return Optional.of(response);
    });
    if (!request.getAtCancel().isEmpty()) {
      context.onCancel(cancelled -> apply(cancelled.state(Crdt.class).get(), List.of(request.getAtCancel().split(" "))));
    }
    return change(request, context);
  }

  private static Crdt create(CrdtFactory factory, String type) {
    return switch (type) {
      case "GCounter" -> factory.newGCounter();
      case "PNCounter" -> factory.newPNCounter();
      case "GSet" -> factory.newGSet();
      case "ORSet" -> factory.newORSet();
      case "LWWRegister" -> factory.newLWWRegister("");
      case "Flag" -> factory.newFlag();
      case "Vote" -> factory.newVote();
      default -> factory.newORMap();
    };
  }

  private static void apply(Crdt value, List<String> words) {
    var argument = words.size() > 1 ? words.get(1) : "";
    var removes = argument.startsWith("-");
    switch (words.get(0)) {
      case "GCounter" -> ((GCounter) value).increment(Long.parseLong(argument));
      case "PNCounter" -> ((PNCounter) value).increment(Long.parseLong(argument));
      case "GSet" -> ((GSet<String>) value).add(argument);
      case "LWWRegister" -> ((LWWRegister<String>) value).set(argument);
      case "Flag" -> ((Flag) value).enable();
      case "Vote" -> ((Vote) value).vote(argument.equals("yes"));
      case "ORSet" -> {
        if (removes) {
          ((ORSet<String>) value).remove(argument.substring(1));
        } else {
          ((ORSet<String>) value).add(argument.substring(1));
        }
      }
      default -> {
        var map = (ORMap<String, Crdt>) value;
        if (removes) {
          map.remove(argument.substring(1));
        } else {
          apply(map.getOrCreate(argument, factory -> create(factory, words.get(2))), words.subList(2, words.size()));
        }
      }
    }
  }

  private static Response respond(CrdtContext context) {
    return Response.newBuilder().setText(context.state(Crdt.class).map(Crdts::show).orElse("none")).build();
  }

  private static String show(Crdt value) {
    if (value instanceof GCounter counter) {
      return String.valueOf(counter.getValue());
    } else if (value instanceof PNCounter counter) {
      return String.valueOf(counter.getValue());
    } else if (value instanceof LWWRegister<?> register) {
      return String.valueOf(register.get());
    } else if (value instanceof Flag flag) {
      return String.valueOf(flag.isEnabled());
    } else if (value instanceof Vote vote) {
      return vote.getVotesFor() + "/" + vote.getVoters() + (vote.getSelfVote() ? " yes" : " no");
    } else if (value instanceof ORMap<?, ?> map) {
      return map.keySet().stream().sorted().map(key -> key + ":" + show(map.get(key))).collect(joining(" ", "{", "}"));
    }
    return ((Set<String>) value).stream().sorted().collect(joining(" ", "[", "]"));
  }
}
