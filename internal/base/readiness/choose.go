package readiness

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/proxied"
)

// chooseWait is the time after which ReadyFirst asks the next server: longer than an election of replicas.
const chooseWait = time.Second

// ReadyFirst splits a list of addresses at its commas, and begins it with the first server that is ready, if there
// is one. It is for requests that cannot be repeated elsewhere once they are sent. It does not ask a single server.
func ReadyFirst(ctx context.Context, through *http.Client, list string) []string {
	servers := strings.Split(list, ",")
	if len(servers) == 1 {
		return servers
	}
	first := max(0, slices.IndexFunc(servers, func(server string) bool { return isReady(ctx, through, server) }))
	return slices.Concat(servers[first:], servers[:first])
}

// isReady also reports true if a proxy hides the path.
func isReady(ctx context.Context, through *http.Client, server string) bool {
	server = strings.Trim(server, " /")
	if !strings.Contains(server, "://") {
		server = "http://" + server
	}
	ctx, cancel := context.WithTimeout(ctx, chooseWait)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, server+"/readyz", nil)
	if err != nil {
		return true // the caller's own request reports the mistake
	}
	request.Close = true // the caller may rely on a new connection
	response, err := through.Do(request)
	if err != nil {
		return false
	}
	defer response.Body.Close()
	return !proxied.IsAway(response.StatusCode)
}
