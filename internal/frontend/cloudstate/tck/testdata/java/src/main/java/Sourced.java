import cloudstate.tck.model.EventSourced.Persisted;
import cloudstate.tck.model.EventSourced.Request;
import cloudstate.tck.model.EventSourced.Response;
import io.cloudstate.javasupport.ServiceCall;
import io.cloudstate.javasupport.eventsourced.*;
import java.util.Optional;

/** The event-sourced services of the conformance kit. */
@EventSourcedEntity(persistenceId = "event-sourced-tck-model", snapshotEvery = 5)
public final class Sourced {
  private String state = "";

  @CommandHandler
  public Optional<Response> process(Request request, CommandContext context) {
    var message = new StringBuilder(state); // the library applies events only after the handler
    var forwarded = false;
    for (var action : request.getActionsList()) {
      if (action.hasEmit()) {
        context.emit(Persisted.newBuilder().setValue(action.getEmit().getValue()).build());
        message.append(action.getEmit().getValue());
      } else if (action.hasForward()) {
        context.forward(call(context, action.getForward().getId()));
        forwarded = true;
      } else if (action.hasEffect()) {
        context.effect(call(context, action.getEffect().getId()), action.getEffect().getSynchronous());
      } else {
        throw context.fail(action.getFail().getMessage());
      }
    }
    return forwarded ? Optional.empty() : Optional.of(Response.newBuilder().setMessage(message.toString()).build());
  }

  private static ServiceCall call(CommandContext context, String id) {
    return context.serviceCallFactory()
        .lookup("cloudstate.tck.model.EventSourcedTwo", "Call", Request.class)
        .createCall(Request.newBuilder().setId(id).build());
  }

  @EventHandler
  public void append(Persisted event) {
    state += event.getValue();
  }

  @Snapshot
  public Persisted snapshot() {
    return Persisted.newBuilder().setValue(state).build();
  }

  @SnapshotHandler
  public void restore(Persisted snapshot) {
    state = snapshot.getValue();
  }

  /** The target of forwards and side effects. */
  @EventSourcedEntity
  public static final class Two {
    @CommandHandler
    public Response call(Request request) {
      return Response.getDefaultInstance();
    }
  }
}
