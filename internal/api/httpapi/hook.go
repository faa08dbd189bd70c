package httpapi

import (
	"net/http"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// HooksPath comes before the name of a webhook.
const HooksPath = "/v1/hooks/"

// Hooks checks the signature of a request, which needs no login, and returns nil when its delivery is durable.
type Hooks func(w http.ResponseWriter, r *http.Request, name string) *msg.Error

func (receive Hooks) serve(w http.ResponseWriter, r *http.Request, path segments) int {
	switch {
	case path.count != 1:
		return writeError(w, unknownPath(r.URL.EscapedPath()))
	case r.Method != http.MethodPost:
		return refuseMethod(w, r, http.MethodPost)
	case receive == nil:
		return writeError(w, msg.NotFound("the server has no webhooks: start it with --hook NAME=SCHEME:FILE"))
	}
	if err := receive(w, r, path.text(0)); err != nil {
		return writeError(w, err)
	}
	w.WriteHeader(http.StatusNoContent)
	return http.StatusNoContent
}

// addHooks adds the path of webhooks.
func addHooks(paths object) {
	post := serverOperation("deliverWebhook", "Give a signed delivery to the sources of a webhook",
		object{"204": emptyResponse("The delivery is durable, or its id is known")}, pathParameter("name"))
	post["requestBody"] = described(object{"content": object{"*/*": object{}}}, "The signed bytes")
	paths[HooksPath+"{name}"] = object{"post": described(post,
		"It needs no login, but the signature of the webhook's scheme: webhook-signature, X-Hub-Signature-256 or Stripe-Signature")}
}
