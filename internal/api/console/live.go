package console

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-io/holdfast/internal/api/console/show"
	"github.com/holdfast-io/holdfast/internal/base/web"
)

const (
	// streamsMax limits the live pages, each of which reads about once a second.
	streamsMax = 64
	// refreshEvery is the time between two reads of a page whose changes are not announced.
	refreshEvery = time.Second
	// restMin is the least time between two reads.
	restMin = 100 * time.Millisecond
	// restPerWork keeps a slow page below a twentieth of a processor, unless it would rest for
	// longer than restMax.
	restPerWork = 20
	restMax     = 10 * time.Second
	// restPerWorkMin also holds beyond restMax, for lists that read millions of rows.
	restPerWorkMin = 4
	// livePrefix begins the names of templates that are live parts. A live part is one element
	// with an id.
	livePrefix = "live "
)

// stream serves the changes of a page as server-sent events. An event "put" has a live part that
// has changed. An event "status" follows each read, and has its error. The stream ends with the login or the page.
func (v *visit) stream() error {
	address := v.r.URL.Query().Get("page")
	p, err := v.load(address)
	if err != nil {
		return err
	}
	select {
	case v.streams <- struct{}{}:
		defer func() { <-v.streams }()
	default:
		return refuse(http.StatusTooManyRequests, "%d pages are live already: close one", streamsMax)
	}
	changed, stop := v.watch(p.watch)
	defer stop()
	v.w.Header().Set("Content-Type", "text/event-stream")
	v.w.Header().Set("X-Accel-Buffering", "no")
	sent := map[string]string{}
	for began := time.Now(); v.update(p, err, sent) == nil && !isRefusal(err) && !hasStatus(err, http.StatusNotFound); {
		work := time.Since(began)
		rest := max(min(restPerWork*work, restMax), restPerWorkMin*work, restMin)
		if !v.wait(rest, nil) || !v.wait(refreshEvery-rest, changed) {
			break
		}
		began = time.Now()
		p, err = v.load(address)
	}
	return nil
}

// update sends the live parts that differ from those in sent, or the error of reading the page.
func (v *visit) update(p *page, failure error, sent map[string]string) error {
	var events, status string
	if failure == nil {
		events, failure = v.changedParts(p, sent)
	}
	if failure != nil {
		status = failure.Error() + "."
	}
	if err := web.Write(v.w, []byte(events+event("status", status))); err != nil {
		return err
	}
	return http.NewResponseController(v.w).Flush()
}

func (v *visit) changedParts(p *page, sent map[string]string) (events string, err error) {
	for _, part := range v.templates()[p.Screen].Templates() {
		if !strings.HasPrefix(part.Name(), livePrefix) {
			continue
		}
		html, err := v.execute(part.Name(), p)
		if err != nil {
			return events, err
		}
		if stable := show.WithoutTimes(html); stable != sent[part.Name()] {
			sent[part.Name()] = stable
			events += event("put", html)
		}
	}
	return events, nil
}

// lineEnds keeps a text within one event. A carriage return also ends a line there.
var lineEnds = strings.NewReplacer("\n", "\ndata: ", "\r", "\ndata: ")

func event(name, data string) string {
	return fmt.Sprintf("event: %s\ndata: %s\n\n", name, lineEnds.Replace(data))
}

// wait waits for a time or a change, and reports whether the stream continues.
func (v *visit) wait(d time.Duration, changed <-chan struct{}) bool {
	select {
	case <-v.r.Context().Done():
		return false
	case <-v.config.Stopping:
		return false
	case <-changed:
	case <-time.After(d):
	}
	return true
}

// watch returns a channel that has an element after each event of a stream of the HTTP interface.
func (v *visit) watch(address string) (changed <-chan struct{}, stop func()) {
	ctx, cancel := context.WithCancel(v.r.Context())
	events := make(notifier, 1)
	var watching sync.WaitGroup
	if address != "" {
		watching.Go(func() {
			_, _ = v.api.serve(ctx, call{method: http.MethodGet, address: address}, events) // without it, refreshEvery remains
		})
	}
	return events, func() { cancel(); watching.Wait() }
}

// notifier has an element after a write.
type notifier chan struct{}

// Write implements io.Writer.
func (n notifier) Write(data []byte) (int, error) {
	select {
	case n <- struct{}{}:
	default:
	}
	return len(data), nil
}
