package frontend

import (
	"context"
	"log/slog"

	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate"
	"github.com/holdfast-io/holdfast/internal/frontend/remote/pool"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
	"github.com/holdfast-io/holdfast/internal/program/connect"
	"github.com/holdfast-io/holdfast/internal/program/topic"
)

// brokers has the part of a Frontend for brokers, sources and sinks (docs/design/cloudstate.md#topics-of-a-broker).
type brokers struct {
	bridge  connect.Bridge
	exports exports
	end     context.CancelFunc // nil before Open
}

// UseBrokers makes the topics of user functions those of a broker, unless its name is empty. Call it before Program and Open.
func (f Frontend) UseBrokers(ofTopics string) {
	f.brokers.bridge = connect.Bridge{Frontend: connect.Cloudstate, Broker: ofTopics}
}

// Open starts to accept proxies.
func (f Frontend) Open(d pool.Door, logger *slog.Logger) {
	f.Pool.Open(d, logger)
	ctx, end := context.WithCancel(context.Background())
	x := &f.brokers.exports
	f.brokers.end, x.do, x.logger = end, f.DoRequest, logger
	x.running.Go(func() { x.watch(ctx) })
}

// Close ends the sessions.
func (f Frontend) Close() {
	if f.brokers.end != nil {
		f.brokers.end()
		f.brokers.exports.running.Wait()
	}
	f.Pool.Close()
}

// subscribe subscribes a consumer to its inlet, and then makes the source. A proxy repeats the request until it has
// an answer without a failure.
func (f Frontend) subscribe(r *remote.Request) *remote.Answer {
	var by topic.Subscriber
	if err := codec.Decode("Subscriber", r.Body, &by); err != nil {
		return &remote.Answer{Result: remote.Failed(400, "%v", err)}
	}
	ctx, cancel := context.WithTimeout(context.Background(), pageTimeout)
	defer cancel()
	inlet, source := cloudstate.Inlet(f.brokers.bridge, r.Target.ID, by.Name)
	reply := f.DoRequest(ctx, &msg.Request{Target: inlet, Handler: topic.HandlerSubscribe, Payload: msg.Payload{ContentType: codec.ContentType, Body: r.Body}})
	if reply.Err == nil {
		reply = f.DoRequest(ctx, &msg.Request{Target: source.Target, Handler: source.Handler, Payload: msg.Payload{Body: source.Body}})
	}
	if reply.Err != nil {
		return &remote.Answer{Result: remote.Failed(503, "subscribe to the topic of broker %s: %v", f.brokers.bridge.Broker, reply.Err)}
	}
	return new(remote.Answer)
}
