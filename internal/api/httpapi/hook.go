package httpapi

import (
	"net/http"

	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/base/operations"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// HooksPath comes before the name of a webhook.
const HooksPath = "/v1/hooks/"

// Hooks checks the signature of a request, which needs no login, and returns nil when its delivery is durable.
type Hooks func(w http.ResponseWriter, r *http.Request, name string) *msg.Error

func hookRoutes() []route {
	return []route{
		{row: operations.DeliverWebhook, summary: "Give a signed delivery to the sources of a webhook", label: RouteHook,
			doc:  "It needs no login, but the signature of the webhook's scheme: webhook-signature, X-Hub-Signature-256 or Stripe-Signature",
			need: access.Need{Public: true}, anyQuery: true, body: described(object{"content": object{"*/*": object{}}}, "The signed bytes"),
			gives: empty(http.StatusNoContent, "The delivery is durable, or its id is known"), serve: receiveHook},
	}
}

func receiveHook(c call) (any, *msg.Error) {
	if c.hooks == nil {
		return nil, msg.NotFound("the server has no webhooks: start it with --hook NAME=SCHEME:FILE")
	}
	return nil, c.hooks(c.w, c.r, c.path.text(0))
}
