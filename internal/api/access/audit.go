package access

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/login"
	"github.com/holdfast-io/holdfast/internal/base/terminal"
)

// headerVia names the tool through which an operator acts.
const headerVia = "Holdfast-Via"

// Limits of the audit log. With them, strangers write at most about 1 MB in a window, and so do visitors.
const (
	window      = time.Minute
	refusalsMax = 300  // lines in a window, for each caller, for all strangers, and for all visitors of a site
	readsMax    = 1    // lines in a window, for each caller, host and resource: a follower polls
	sourcesMax  = 1024 // that have a count of their own in a window
	textMax     = 512  // bytes of a text that a client chooses
	queryMax    = 4096 // bytes that the parameters of a query share
)

// audit is the audit log. It has each change by an operator; it counts the refusals and reads above
// their limits.
type audit struct {
	file   string // empty: the lines go to logger
	logger *slog.Logger

	mu     sync.Mutex
	counts map[source]int // of the current window; nil: there is none
	timer  *time.Timer    // ends it
}

// source is a group of similar lines.
type source struct {
	outcome, caller, host, path string
	visitors                    bool
	linesMax                    int
}

func isRead(r *http.Request) bool { return r.Method == http.MethodGet || r.Method == http.MethodHead }

// isAudited reports whether the audit log has a request that is allowed.
func isAudited(r *http.Request, n Need) bool {
	return n.Audited || !isRead(r) && (cmp.Or(n.Role, Operate) == Operate || r.Header[headerVia] != nil || r.Header[login.HeaderReason] != nil)
}

func (a *audit) allowed(r *http.Request, c *Caller, status int) {
	if isRead(r) {
		host, _, _ := net.SplitHostPort(r.RemoteAddr)
		segments := strings.SplitN(short(r.URL.Path), "/", 4)
		resource := strings.Join(segments[:min(3, len(segments))], "/")
		if !a.count(source{outcome: "allowed", caller: nameOf(c), host: host, path: resource, linesMax: readsMax}) {
			return
		}
	}
	reason, err := url.PathUnescape(r.Header.Get(login.HeaderReason))
	if err != nil {
		reason = r.Header.Get(login.HeaderReason)
	}
	a.write(slog.LevelInfo, describe("allowed", r, c, status, "query", queryOf(r), "via", short(r.Header.Get(headerVia)), "reason", short(reason)))
}

// refused omits the query, in which a confused client may have sent its token.
func (a *audit) refused(r *http.Request, c *Caller, status int, why string) {
	a.refusedFrom(source{caller: nameOf(c)}, r, c, status, why)
}

// refusedFrom is refused within the limit of a source.
func (a *audit) refusedFrom(s source, r *http.Request, c *Caller, status int, why string) {
	s.outcome = "refused"
	s.linesMax = refusalsMax
	if a.count(s) {
		a.write(slog.LevelWarn, describe("refused", r, c, status, "via", short(r.Header.Get(headerVia)), "error", short(why)))
	}
}

func nameOf(c *Caller) string {
	if c == nil {
		return ""
	}
	return c.Name
}

// short cuts the middle out of a long text. The end of a path names its action.
func short(text string) string { return shortTo(text, textMax) }

func shortTo(text string, bytes int) string {
	if len(text) <= bytes {
		return text
	}
	return strings.ToValidUTF8(text[:bytes*3/4]+"…"+text[len(text)-bytes/4:], "")
}

// shortQuery shortens each parameter by itself, so that long ones cannot hide another.
func shortQuery(values url.Values) string {
	var parameters []string
	for _, name := range slices.Sorted(maps.Keys(values)) {
		text := url.Values{name: values[name]}.Encode()
		parameters = append(parameters, shortTo(text, min(textMax, queryMax/len(values))))
	}
	// The separators reach this bound only with more than a thousand names, which no route has.
	return shortTo(strings.Join(parameters, "&"), 2*queryMax)
}

// queryOf returns the query without the texts that may quote payloads, because no erasure reaches the log: a search,
// and the problem of a sink. Of an attribute that is erased, it has only a hash.
func queryOf(r *http.Request) string {
	values := r.URL.Query()
	for _, name := range []string{"find", "problem"} {
		if values.Has(name) {
			values.Set(name, "omitted")
		}
	}
	for i, attribute := range values["attribute"] {
		if name, value, ok := strings.Cut(attribute, "="); ok && strings.HasSuffix(r.URL.Path, "/erase") {
			values["attribute"][i] = fmt.Sprintf("%s=sha256-%x", name, sha256.Sum256([]byte(value)))
		}
	}
	return shortQuery(values)
}

// describe returns the attributes of a line. More has names and shortened values; empty values are left out.
func describe(outcome string, r *http.Request, c *Caller, status int, more ...string) []any {
	line := []any{"outcome", outcome, "caller", nameOf(c), "from", r.RemoteAddr, "method", short(r.Method), "status", status}
	if more = append([]string{"path", short(PlainPath(r.URL))}, more...); c != nil {
		more = append(more, "role", string(c.Role))
	}
	for i := 0; i < len(more); i += 2 {
		if more[i+1] != "" {
			line = append(line, more[i], more[i+1])
		}
	}
	return line
}

// count counts a line and reports whether it is within the limit of its source.
func (a *audit) count(s source) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.counts == nil {
		a.counts, a.timer = map[source]int{}, time.AfterFunc(window, a.endWindow)
	}
	if a.counts[s] == 0 && len(a.counts) >= sourcesMax {
		s = source{outcome: s.outcome, visitors: s.visitors, linesMax: refusalsMax}
	}
	a.counts[s]++
	return a.counts[s] <= s.linesMax
}

func (a *audit) endWindow() {
	a.mu.Lock()
	defer a.mu.Unlock()
	for s, n := range a.counts {
		if n > s.linesMax {
			a.write(slog.LevelInfo, []any{"outcome", s.outcome, "caller", s.caller, "from", s.host, "path", s.path, "omitted", n - s.linesMax})
		}
	}
	if a.counts != nil {
		a.timer.Stop()
		a.counts = nil
	}
}

// Flush writes the numbers of the lines that the audit log has omitted. Call it at a shutdown.
func (g *Guard) Flush() { g.audit.endWindow() }

func (a *audit) write(level slog.Level, line []any) {
	ctx := context.Background()
	if a.file == "" {
		a.logger.Log(ctx, level, "audit", line...)
		return
	}
	record := slog.NewRecord(time.Now(), level, "audit", 0)
	record.Add(line...)
	if err := slog.NewJSONHandler(terminal.NewWriter(appender(a.file)), nil).Handle(ctx, record); err != nil {
		a.logger.Error("audit", append(line, "write_error", err)...)
	}
}

// appender opens its file for each line, so a rotation needs no signal.
type appender string

func (name appender) Write(line []byte) (int, error) {
	file, err := os.OpenFile(string(name), os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		return 0, err
	}
	n, err := file.Write(line)
	return n, errors.Join(err, file.Close())
}
