package httpapi

import (
	"context"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// Restore is the hold of a server's restored data.
type Restore interface {
	// Held returns nil unless the data waits for its activation.
	Held(ctx context.Context) (*answer.Held, *msg.Error)
	// Activate ends the hold, and returns when the server takes changes. It can be repeated.
	Activate(ctx context.Context) (answer.Activation, *msg.Error)
}

func activateRoutes() []route {
	return labelled(RouteOperator, []route{
		{pattern: "POST activate", id: "activate", summary: "End the hold of restored data, so that its work goes on",
			doc:   "Stop the original server first. A repeat changes nothing.",
			gives: returns("Whether the data was held", "Activation"), serve: activate},
	})
}

func activate(c call) (any, *msg.Error) {
	if c.restore == nil {
		return answer.Activation{}, nil
	}
	return c.restore.Activate(c.r.Context())
}

// addHeld adds the hold of restored data to an overview.
func (h *Handler) addHeld(ctx context.Context, o *answer.Overview) (err *msg.Error) {
	if h.restore != nil {
		o.Held, err = h.restore.Held(ctx)
	}
	return err
}
