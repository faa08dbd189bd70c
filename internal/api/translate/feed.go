package translate

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/feed"
	"github.com/holdfast-io/holdfast/internal/program/post"
)

var feedHandlers = map[client.Operation]string{
	client.AppendFeed: feed.HandlerAppend, client.ReadFeed: feed.HandlerRead, client.DeleteFeed: feed.HandlerDelete,
	client.ListEndpoints: feed.HandlerShow, client.SetEndpoint: feed.HandlerEndpointSet,
	client.ReplayEndpoint: feed.HandlerEndpointReplay, client.RemoveEndpoint: feed.HandlerEndpointRemove,
	client.WriteStream: feed.HandlerWrite,
}

func hasKind(d Door, name string) bool {
	return slices.ContainsFunc(d.Describe().Kinds, func(k msg.Kind) bool { return k.Name == name })
}

// setFeed is Translate for an operation on a feed.
func (c *conn) setFeed(request *msg.Request, r client.Request) *msg.Error {
	operation := r.Operation
	r.Operation, r.OneWay = client.Call, false
	if err := Translate(request, &r, c.retry.Now); err != nil {
		return err
	}

	request.Hidden = true
	request.Target = feed.Ref(r.Kind, r.Key)
	request.Handler = feedHandlers[operation]
	if !hasKind(c.door, request.Target.Kind) {
		return msg.NotFound("unknown feed %.100q: add the result of its Options to the app", r.Kind)
	}

	switch operation {
	case client.AppendFeed, client.WriteStream:
		return c.door.Describe().Refuse(request)
	case client.ReadFeed:
		request.Payload.Body, _ = json.Marshal(feed.Query{After: r.After, Limit: max(r.Limit, 0)}) // it has a JSON form
	case client.SetEndpoint, client.ReplayEndpoint, client.RemoveEndpoint:
		var e feed.EndpointRequest
		if len(r.Body) > 0 && json.Unmarshal(r.Body, &e) != nil {
			return msg.Invalid("invalid endpoint: want a JSON object with some of url, secret, old_secret, receipt and after")
		}
		if err := post.CheckReceipt(e.Receipt); err != nil {
			return msg.Invalid("%v", err)
		}
		e.Name = r.Handler
		request.Payload.Body, _ = json.Marshal(e) // texts have a JSON form
	}
	return nil
}

// invokeFeed is Invoke for an operation on a feed.
func (c *conn) invokeFeed(ctx context.Context, r client.Request) (client.Reply, error) {
	request := &msg.Request{Traceparent: traceOf(ctx)}
	if err := c.setFeed(request, r); err != nil {
		return client.Reply{}, clientError(err, false)
	}

	var reply msg.Reply
	var unknown bool
	if r.Operation == client.WriteStream { // the key recognises a repeat, so it needs no session
		reply = c.ask(ctx, request)
		if reply.Err == nil {
			reply = msg.Reply{Err: openStream(ctx, c.door, c.ask, request.Target, reply.Payload.Body)}
		}
	} else {
		reply, unknown = c.send(ctx, request)
	}

	// A waiting read has found nothing. Wait for the feed to change, and then read once more.
	var page feed.Page
	if r.Operation == client.ReadFeed && r.Wait && json.Unmarshal(reply.Payload.Body, &page) == nil && len(page.Entries) == 0 && !page.Reset {
		watch := &msg.Request{Operation: msg.OperationWatch, Target: request.Target, Version: page.Version, Hidden: true, Wait: true, Bare: true}
		reply = c.ask(ctx, watch)
		if reply.Err == nil {
			r.After, r.Wait = page.Next, false
			return c.invokeFeed(ctx, r)
		}
	}

	answered, err := c.convertReply(ctx, &r, request, &reply, unknown)
	answered.Body = cloneBody(answered.Body) // the engine shares it
	return answered, err
}

// OpenStream completes a write to a key of a stream. If the key's answer names an activity, it waits until that has
// stored the key, so that no crash leaves the values of a lost execution. See docs/design/feeds.md#settling-a-part.
func OpenStream(ctx context.Context, d Door, key msg.Ref, answered []byte) *msg.Error {
	return openStream(ctx, d, sendingTo(d), key, answered)
}

func openStream(ctx context.Context, d Door, send sender, key msg.Ref, answered []byte) *msg.Error {
	if len(answered) == 0 {
		return nil
	}
	request, err := msg.OpeningRequest(string(answered), key)
	if err != nil || !hasKind(d, request.Target.Kind) { // only the code knows the partition of a kind
		return err
	}
	return send(ctx, request).Err
}
