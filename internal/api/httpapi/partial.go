package httpapi

import (
	"context"
	"net/http"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/api/survey"
	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// mayBePartial reports whether the answer to a request may leave out unavailable log groups. Other
// answers about a run than its steps have no member that could name these.
func mayBePartial(r *http.Request, p *Parsed) bool {
	if p.route == nil || !isGet(r) || isWatch(r, p.values) {
		return false
	}
	return !strings.HasPrefix(p.route.row.Path, "/v1/workflows/") || strings.HasSuffix(p.route.row.Path, "/steps")
}

// servePartial serves a request that has headerPartial. If that is true, it does not wait for the log
// groups that are unavailable, nor for a long census.
func (h *Handler) servePartial(w http.ResponseWriter, r *http.Request, p *Parsed) (Route, int) {
	allowed, err := booleanHeader(headerPartial, r.Header[headerPartial])
	if err != nil {
		return RouteOther, writeError(w, err)
	}
	if !allowed || !mayBePartial(r, p) {
		return h.serve(w, r, p)
	}
	partial := *h
	if cluster, err := h.cluster(); err == nil { // a single server has all partitions, and a starting node refuses the request
		reader, stop := h.survey.Partial(cluster.Status)
		defer stop()
		partial.survey, partial.door = reader, partialDoor{h.door, reader}
	}
	partial.survey = partial.survey.Prompt()
	return partial.serve(w, r, p)
}

// partialDoor refuses requests for unavailable log groups.
type partialDoor struct {
	Door
	reader *survey.Reader
}

// Do implements Door.
func (d partialDoor) Do(ctx context.Context, r *msg.Request) msg.Reply { return d.reader.Do(ctx, r) }

// ClockOffset implements translate.Clocked.
func (d partialDoor) ClockOffset() time.Duration { return translate.ClockOffset(d.Door) }
