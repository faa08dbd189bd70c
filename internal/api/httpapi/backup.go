package httpapi

import (
	"io"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/store/backup/feed"
)

// Backups returns the feed of a server. A replica that does not lead returns a handler instead,
// which forwards requests to the leader.
type Backups func() (*feed.Feed, http.Handler, *msg.Error)

// IsBackupPath reports whether Backups serves a path.
func IsBackupPath(path string) bool {
	return path == feed.Path || strings.HasPrefix(path, feed.Path+"/")
}

// ServeHTTP implements http.Handler.
func (b Backups) ServeHTTP(w http.ResponseWriter, r *http.Request) { b.serve(w, r) }

var targetPattern = regexp.MustCompile("^[0-9a-f]{16}$")

func (b Backups) serve(w http.ResponseWriter, r *http.Request) int {
	if b == nil {
		return writeError(w, unknownPath(r.URL.EscapedPath()))
	}
	f, leader, err := b()
	if err != nil {
		return writeError(w, err)
	}
	if leader != nil {
		leader.ServeHTTP(w, r)
		return http.StatusOK
	}
	rest, named := strings.CutPrefix(r.URL.EscapedPath(), feed.Path+"/")
	target, part, _ := strings.Cut(rest, "/")
	switch changes := named && (part == "" || part == "hold"); {
	case changes && r.Method != http.MethodPut && r.Method != http.MethodDelete:
		return refuseMethod(w, r, http.MethodPut, http.MethodDelete)
	case !changes && !isGet(r):
		return refuseMethod(w, r, http.MethodGet, http.MethodHead)
	case !named:
		text, _ := answer.Encode(answer.Backups{Targets: f.Targets()}) // texts and numbers have a JSON form
		return writeJSON(w, http.StatusOK, text)
	case !targetPattern.MatchString(target):
		return writeError(w, msg.Invalid("the target is %.100q, want 16 hexadecimal digits", target))
	case part == "hold":
		return serveHold(w, r, f, target)
	case r.Method == http.MethodDelete:
		if err := f.Forget(target); err != nil {
			return writeError(w, err)
		}
		w.WriteHeader(http.StatusNoContent)
		return http.StatusNoContent
	case changes:
		return serveReport(w, r, target, f.Register)
	case part == "status":
		return serveReport(w, r, target, f.Poll)
	case part == "log":
		return serveItems(w, r, f, "from", f.SendFrames)
	case part == "checkpoint":
		return serveItems(w, r, f, "partition", f.SendCheckpoint)
	case part == "file":
		return serveItems(w, r, f, "number", func(w io.Writer, number, reader uint64) { f.SendFile(w, target, number, reader) })
	}
	return writeError(w, unknownPath(r.URL.EscapedPath()))
}

// backupParameters returns the parameter timeline, and the numbers with the names; default 0.
func backupParameters(r *http.Request, names ...string) (timeline string, numbers []uint64, err *msg.Error) {
	values, err := parameters(r, append(names, "timeline")...)
	for _, name := range names {
		n, invalid := strconv.ParseUint(values.Get(name), 10, 63)
		if invalid != nil && values.Has(name) {
			err = queryError(name, values.Get(name), "want a number from 0 on")
		}
		numbers = append(numbers, n)
	}
	return values.Get("timeline"), numbers, err
}

func serveReport(w http.ResponseWriter, r *http.Request, target string, report func(feed.Report) (feed.Status, *msg.Error)) int {
	timeline, numbers, err := backupParameters(r, "last", "until")
	if err != nil {
		return writeError(w, err)
	}
	status, err := report(feed.Report{Target: target, Timeline: timeline, Last: msg.FrameNumber(numbers[0]), Until: msg.Time(numbers[1])})
	if err != nil {
		return writeError(w, err)
	}
	text, _ := answer.Encode(status) // texts and numbers have a JSON form
	return writeJSON(w, http.StatusOK, text)
}

func serveItems(w http.ResponseWriter, r *http.Request, f *feed.Feed, name string, send func(w io.Writer, number, reader uint64)) int {
	timeline, numbers, err := backupParameters(r, name, "reader")
	if err == nil {
		err = f.CheckTimeline(timeline)
	}
	if err != nil {
		return writeError(w, err)
	}
	w.Header().Set("Content-Type", "application/octet-stream")
	send(deadlineWriter{w}, numbers[0], numbers[1])
	return http.StatusOK
}

// serveHold begins or ends the hold of a target.
func serveHold(w http.ResponseWriter, r *http.Request, f *feed.Feed, target string) int {
	timeline, numbers, err := backupParameters(r, "reader")
	if err == nil {
		err = f.CheckTimeline(timeline)
	}
	if err != nil {
		return writeError(w, err)
	}
	if r.Method == http.MethodDelete {
		f.Release(target)
		w.WriteHeader(http.StatusNoContent)
		return http.StatusNoContent
	}
	w.Header().Set("Content-Type", "application/octet-stream")
	f.SendManifest(deadlineWriter{w}, target, numbers[0])
	return http.StatusOK
}

// backupWriteMax is the time after which a backup that does not read is disconnected. It may be
// uploading an object.
const backupWriteMax = 10 * time.Minute

// deadlineWriter limits each write to backupWriteMax.
type deadlineWriter struct{ w http.ResponseWriter }

// Write implements io.Writer.
func (d deadlineWriter) Write(b []byte) (int, error) {
	_ = http.NewResponseController(d.w).SetWriteDeadline(time.Now().Add(backupWriteMax)) // a wrapper may not support it
	return d.w.Write(b)
}

// addBackups adds the paths of backups.
func addBackups(paths object) {
	number := func(name, text string) object {
		return described(queryParameter(name, object{"type": "integer", "minimum": 0, "maximum": int64(1<<63 - 1)}), text)
	}
	target := object{"name": "target", "in": "path", "required": true, "schema": object{"type": "string", "pattern": targetPattern.String()}}
	timeline := described(queryParameter("timeline", nameSchema), "From the last status")
	report := []object{target, timeline, number("last", "The last frame of the target"), number("until", "The target is complete until this time, in nanoseconds since 1970")}
	reader := number("reader", "The data format that the target has recorded; default 1")
	status := object{"200": jsonResponse("The frames and checkpoints of the server, for holdfast backup", object{"type": "object"})}
	items := object{"200": object{"description": "Items, for holdfast backup", "content": object{"application/octet-stream": object{}}}}
	paths[feed.Path] = object{"get": serverOperation("backups", "List the targets of backups", object{"200": jsonResponse("The targets", reference("Backups"))})}
	paths[feed.Path+"/{target}"] = object{
		"put":    serverOperation("registerBackup", "Keep the log for a target", status, report...),
		"delete": serverOperation("forgetBackup", "Stop keeping the log for a target", object{"204": emptyResponse("Done")}, target),
	}
	paths[feed.Path+"/{target}/status"] = object{"get": serverOperation("backupStatus", "Compare a target with the server", status, report...)}
	paths[feed.Path+"/{target}/log"] = object{"get": serverOperation("backupLog", "Read the log", items, target, timeline, number("from", "The first frame"), reader)}
	paths[feed.Path+"/{target}/checkpoint"] = object{"get": serverOperation("backupCheckpoint", "Read a current checkpoint", items, target, timeline, number("partition", ""), reader)}
	paths[feed.Path+"/{target}/hold"] = object{
		"put":    serverOperation("backupHold", "Read the manifest, and keep its files for a target", items, target, timeline, reader),
		"delete": serverOperation("backupRelease", "Stop keeping files for a target", object{"204": emptyResponse("Done")}, target, timeline),
	}
	paths[feed.Path+"/{target}/file"] = object{"get": serverOperation("backupFile", "Read a file that is kept for a target", items, target, timeline, number("number", "Its place in the manifest, from 0 on"), reader)}
}
