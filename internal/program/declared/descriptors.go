package declared

import (
	"context"
	"encoding/json"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// ViewsMax bounds the declared views of a server. Each one costs time in each change of its entities.
const ViewsMax = 100

// The entities in which Cloudstate's proxies store their descriptors. A key is an application.
const (
	KindSchema        = `\cloudstate-schema`
	HandlerDescriptor = "descriptors" // replies with a FileDescriptorSet; reads
	HandlerLacks      = "lacks"       // takes View.Needs as JSON, and replies with the reason why no message has them, or nothing; reads
)

// appsMax bounds the applications of one declaration.
const appsMax = 100

// Declare returns the declaration for a rule that has passed Check. Do makes a request of a hidden entity.
func Declare(ctx context.Context, do func(context.Context, *msg.Request) msg.Reply, r Rule) (*Declaration, *msg.Error) {
	d := &Declaration{Rule: r, Descriptors: map[string][]byte{}}
	apps := []string{r.App}
	size := 0
	if r.Of != OfValues {
		return d, nil
	}

	// A rule without an application concerns all of them. Ask for one more than the limit, to notice an excess.
	if r.App == "" {
		reply := do(ctx, &msg.Request{Operation: msg.OperationList, Hidden: true, Target: msg.Ref{Kind: KindSchema}, Limit: appsMax + 1})
		apps = reply.Keys
		if reply.Err != nil {
			return nil, reply.Err
		}
	}

	for _, app := range apps {
		reply := do(ctx, schemaRequest(app, HandlerDescriptor, nil))
		if reply.Err != nil {
			return nil, reply.Err
		}
		d.Descriptors[app] = reply.Payload.Body
		size += len(reply.Payload.Body)
	}

	switch {
	case size == 0:
		return nil, msg.Errorf(msg.CodeConflict, "the server has no descriptors of the application: "+
			"check app, and start its proxy first")
	case size > DescriptorBytesMax || len(apps) > appsMax:
		return nil, msg.Invalid("%d applications have %d bytes of descriptors: the limits are %d and %d; set app", len(apps), size, appsMax, DescriptorBytesMax)
	}
	return d, r.checkPaths(ctx, do, apps)
}

func schemaRequest(app, handler string, input []byte) *msg.Request {
	return &msg.Request{Operation: msg.OperationPeek, Hidden: true, Target: msg.Ref{Kind: KindSchema, Key: app}, Handler: handler, Payload: msg.Payload{Body: input}}
}

// checkPaths returns an error unless a message of an application has all paths. Only the entities know which one is their state.
func (r *Rule) checkPaths(ctx context.Context, do func(context.Context, *msg.Request) msg.Reply, apps []string) *msg.Error {
	p, _ := r.plan()
	input, _ := json.Marshal(p.needs()) // it has only strings
	var reply msg.Reply
	for _, app := range apps {
		reply = do(ctx, schemaRequest(app, HandlerLacks, input))
		if reply.Err != nil || len(reply.Payload.Body) == 0 || r.Unchecked {
			return reply.Err
		}
	}
	return msg.Invalid("no message has the paths of the view: %s; if the state is JSON, set unchecked", reply.Payload.Body)
}
