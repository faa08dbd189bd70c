import cloudstate.tck.model.EventSourced;
import crdts.Schema;
import io.cloudstate.javasupport.CloudState;

/** Serves the entities at HOST and PORT. */
public final class Main {
  public static void main(String[] arguments) throws Exception {
    var sourced = EventSourced.getDescriptor();
    var crdts = Schema.getDescriptor();
    new CloudState()
        .registerEventSourcedEntity(Sourced.class, sourced.findServiceByName("EventSourcedTckModel"), sourced)
        .registerEventSourcedEntity(Sourced.Two.class, sourced.findServiceByName("EventSourcedTwo"))
        .registerCrdtEntity(Crdts.Values.class, crdts.findServiceByName("Values"))
        .registerCrdtEntity(Crdts.Votes.class, crdts.findServiceByName("Votes"))
        .start()
        .toCompletableFuture()
        .get();
  }
}
