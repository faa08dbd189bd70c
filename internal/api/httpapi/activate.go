package httpapi

import (
	"context"

	"github.com/holdfast-io/holdfast/internal/base/operations"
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
		{row: operations.Activate, summary: "End the hold of restored data, so that its work goes on",
			doc:   "Stop the original server first. A repeat changes nothing. Data that has never been restored gives a conflict.",
			gives: returns("Whether the data was held, and the time of its last restore", "Activation"), serve: activate},
	})
}

func activate(c call) (any, *msg.Error) {
	if c.restore == nil {
		return answer.Activation{}, nil
	}

	// Success would let a script move its traffic to a server on the wrong directory.
	done, err := c.restore.Activate(c.r.Context())
	if err == nil && done.RestoredAt.IsZero() {
		return nil, msg.Errorf(msg.CodeConflict, "the data of this server has never been restored: start the server on the restored directory or database")
	}
	return done, err
}

// addHeld adds the hold of restored data to an overview.
func (h *Handler) addHeld(ctx context.Context, o *answer.Overview) (err *msg.Error) {
	if h.restore != nil {
		o.Held, err = h.restore.Held(ctx)
	}
	return err
}
