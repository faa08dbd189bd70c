//go:build integration

package cli

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"sync/atomic"
	"testing"

	"github.com/holdfast-io/holdfast/internal/program/broker"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

func TestOperatorSkipsARefusedEventAndRedeliversIt(t *testing.T) {
	t.Parallel()
	c := serveConnected(t)
	var mended atomic.Bool
	c.broker.Refuse = func(*broker.Record) error { return map[bool]error{false: errors.New("too large")}[mended.Load()] }
	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		w.WriteHeader(http.StatusRequestEntityTooLarge)
	}))
	defer receiver.Close()
	large := bytes.Repeat([]byte{1}, 1_000_000)
	c.broker.Append("in", broker.Record{Value: large})
	c.broker.Append("out", broker.Record{})
	c.expect("sink set out --from topic/t --to main/out", "running")
	c.expect("sink skip out", "conflict: .*refuses nothing")
	c.request("PUT", "/v1/topics/t/subscriptions/hook", `{"url":"`+receiver.URL+`"}`, "^204")
	c.expect("sink skip hook --topic t", "conflict: .*nothing to skip")
	c.expect("source set in --from main/in --to topic/t", "running")
	c.await("sink show out", "main/out refuses event 0: too large; or run holdfast sink skip out")
	c.request("GET", "/ui/sinks/out", "", "Skip the event")
	c.await("sink skip out", `lag +0\nnext +1`)
	c.await("dead-letters", "skipped event 0 for subscription sink=out")
	mended.Store(true)
	id := regexp.MustCompile(`[0-9a-f]{32}`).FindString(runAt(t, c.address, "", "dead-letters").stdout)
	c.request("POST", "/v1/dead-letters/"+id+"/redeliver", "", "^20")
	livetest.Eventually(t, "the broker has the event", func() bool { all := c.broker.Records("out"); return bytes.Equal(all[len(all)-1].Value, large) })
	c.await("sink skip hook --topic t --json", `"skipped":true`)
	c.await("dead-letters", "skipped event 0 for subscription hook")
}
