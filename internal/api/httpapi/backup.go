package httpapi

import (
	"io"
	"math"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/operations"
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
func (b Backups) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	(&Handler{backups: b}).serve(w, r, new(parseRequest(r)))
}

var targetPattern = regexp.MustCompile("^[0-9a-f]{16}$")

func backupRoutes() []route {
	number := func(name, text string) object {
		return described(queryParameter(name, integerSchema(0, math.MaxInt64)), text)
	}
	target := pathParameter("target", object{"type": "string", "pattern": targetPattern.String()})
	timeline := described(queryParameter("timeline", nameSchema), "From the last status")
	reader := number("reader", "The data format that the target has recorded; default 1")
	report := []object{target, number("last", "The last frame of the target"),
		number("until", "The target is complete until this time, in nanoseconds since 1970"), timeline}
	status := returnsSchema("The frames and checkpoints of the server, for holdfast backup", object{"type": "object"})
	items := result{http.StatusOK, object{"description": "Items, for holdfast backup", "content": object{"application/octet-stream": object{}}}}

	return labelled(RouteOperator, []route{
		{row: operations.ListBackups, summary: "List the targets of backups", anyQuery: true, gives: returns("The targets", "Backups"),
			serve: onBackups(func(b *backupRequest) (any, *msg.Error) { return answer.Backups{Targets: b.feed.Targets()}, nil })},
		{row: operations.RegisterBackup, summary: "Keep the log for a target", need: needAllData, takes: report, gives: status,
			serve: onBackups(func(b *backupRequest) (any, *msg.Error) { return b.feed.Register(b.report()) })},
		{row: operations.ForgetBackup, summary: "Stop keeping the log for a target", need: needAllData, takes: []object{target}, gives: done,
			serve: onBackups(func(b *backupRequest) (any, *msg.Error) { return nil, b.feed.Forget(b.target) })},
		{row: operations.BackupStatus, summary: "Compare a target with the server", need: needAllData, takes: report, gives: status,
			serve: onBackups(func(b *backupRequest) (any, *msg.Error) { return b.feed.Poll(b.report()) })},
		{row: operations.BackupLog, summary: "Read the log",
			need: needAllData, takes: []object{target, number("from", "The first frame"), reader, timeline}, gives: items,
			serve: sendItems(func(b *backupRequest, w io.Writer) { b.feed.SendFrames(w, b.numbers["from"], b.numbers["reader"]) })},
		{row: operations.BackupCheckpoint, summary: "Read a current checkpoint",
			need: needAllData, takes: []object{target, number("partition", ""), reader, timeline}, gives: items,
			serve: sendItems(func(b *backupRequest, w io.Writer) {
				b.feed.SendCheckpoint(w, b.numbers["partition"], b.numbers["reader"])
			})},
		{row: operations.BackupHold, summary: "Read the manifest, and keep its files for a target",
			need: needAllData, takes: []object{target, reader, timeline}, gives: items,
			serve: sendItems(func(b *backupRequest, w io.Writer) { b.feed.SendManifest(w, b.target, b.numbers["reader"]) })},
		{row: operations.BackupRelease, summary: "Stop keeping files for a target",
			need: needAllData, takes: []object{target, reader, timeline}, gives: done, serve: onBackups((*backupRequest).release)},
		{row: operations.BackupFile, summary: "Read a file that is kept for a target",
			need: needAllData, takes: []object{target, number("number", "Its place in the manifest, from 0 on"), reader, timeline}, gives: items,
			serve: sendItems(func(b *backupRequest, w io.Writer) {
				b.feed.SendFile(w, b.target, b.numbers["number"], b.numbers["reader"])
			})},
	})
}

// backupRequest is a request to the server that has the log.
type backupRequest struct {
	w                http.ResponseWriter
	feed             *feed.Feed
	target, timeline string
	numbers          map[string]uint64 // the other parameters; default 0
}

func onBackups(serve func(*backupRequest) (any, *msg.Error)) serveFunc {
	return func(c call) (any, *msg.Error) {
		if c.backups == nil {
			return nil, unknownPath(c.r.URL.EscapedPath())
		}

		f, leader, err := c.backups()
		if err != nil {
			return nil, err
		}
		if leader != nil {
			c.r.Body, c.r.ContentLength = http.NoBody, 0 // the router has read it
			leader.ServeHTTP(c.w, c.r)
			return written(http.StatusOK), nil
		}

		b := &backupRequest{c.w, f, c.path.text(0), c.values.Get("timeline"), map[string]uint64{}}
		if c.path.count > 0 && !targetPattern.MatchString(b.target) {
			return nil, msg.Invalid("the target is %.100q, want 16 hexadecimal digits", b.target)
		}
		for name := range c.values {
			number, invalid := strconv.ParseUint(c.values.Get(name), 10, 63)
			if invalid != nil && name != "timeline" {
				return nil, queryError(name, c.values.Get(name), "want a number from 0 on")
			}
			b.numbers[name] = number
		}

		return serve(b)
	}
}

func (b *backupRequest) report() feed.Report {
	return feed.Report{Target: b.target, Timeline: b.timeline, Last: msg.FrameNumber(b.numbers["last"]), Until: msg.Time(b.numbers["until"])}
}

func (b *backupRequest) release() (any, *msg.Error) {
	err := b.feed.CheckTimeline(b.timeline)
	if err == nil {
		b.feed.Release(b.target)
	}
	return nil, err
}

func sendItems(send func(*backupRequest, io.Writer)) serveFunc {
	return onBackups(func(b *backupRequest) (any, *msg.Error) {
		if err := b.feed.CheckTimeline(b.timeline); err != nil {
			return nil, err
		}
		b.w.Header().Set("Content-Type", "application/octet-stream")
		defer b.feed.BeginRead(b.target)()
		send(b, deadlineWriter{b.w})
		return written(http.StatusOK), nil
	})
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
