package console_test

import (
	"encoding/json"
	"net/http"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/console"
	"github.com/holdfast-io/holdfast/internal/httpapi/answer"
)

func TestNowShowsTheTimeOfRecentWritesAndOfTheLastCheckpoint(t *testing.T) {
	o := answer.Overview{AsOf: time.Now()}
	api := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { must(0, json.NewEncoder(w).Encode(o)) })
	pages := console.New(console.Config{API: api, Now: func() time.Time { return o.AsOf }})
	s := &site{TB: t, browser: &http.Client{Transport: inProcess{pages}}, url: "http://node"}
	s.open("/ui/").has("Write to disknone").has("no checkpoint since the start")
	o.AsOf, o.Writes, o.WriteMicroseconds = o.AsOf.Add(time.Hour), 100, 500_000
	s.open("/ui/").has("Write to disk5 ms100 since the start")
	o.AsOf, o.Writes, o.WriteMicroseconds = o.AsOf.Add(2*time.Second), 112, 509_600
	o.SavedAt = o.AsOf.Add(-33 * time.Second)
	s.open("/ui/").has("Write to disk0.8 ms6 a second").has("saved 33 s ago")
	o.AsOf = o.AsOf.Add(time.Second)
	s.open("/ui/").has("Write to disk0.8 ms0 a second")
}
