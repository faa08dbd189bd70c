//go:build integration

package consoletest

import (
	"encoding/json"
	"net/http"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/api/console"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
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

func TestNowCallsNoRunFineBeforeAllAreChecked(t *testing.T) {
	o := answer.Overview{Checking: true, Workflows: []answer.RunCount{{Name: "order", Condition: answer.IsAwaiting, Count: 21}}}
	api := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { must(0, json.NewEncoder(w).Encode(o)) })
	s := &site{TB: t, browser: &http.Client{Transport: inProcess{console.New(console.Config{API: api})}}, url: "http://node"}
	const checking, fine = "still being checked against the code", "21 other workflows are under way without an error"
	s.open("/ui/").has(checking).lacks("All is well").lacks("nothing fails")
	s.open("/ui/stuck").has("Nothing is stuck so far").has(checking)
	o.Unfit, o.Troubles = 2, []answer.Trouble{{Type: answer.TroubleParked, Kind: "order", Key: "a", Workflow: true, Count: 2}}
	s.open("/ui/").has("2 open runs are not compatible with the code so far.").has(checking).lacks(fine)
	o.Checking = false
	s.open("/ui/").has("2 open runs are not compatible with the code.").has(fine).lacks(checking)
}

func TestHeadingsNameAHiddenKindInWords(t *testing.T) {
	o := answer.Overview{Troubles: []answer.Trouble{
		{Type: answer.TroubleParked, Kind: `\feed-inbox`, Key: "a", Count: 2},
		{Type: answer.TroubleDeadLetter, Kind: `\feed-inbox`, Key: "a", Count: 1},
	}}
	api := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { must(0, json.NewEncoder(w).Encode(o)) })
	s := &site{TB: t, browser: &http.Client{Transport: inProcess{console.New(console.Config{API: api})}}, url: "http://node"}
	s.open("/ui/stuck").has("feed inbox: 2 parked").has("feed inbox: 1 dead letter").lacks(`\feed`)
	s.open("/ui/").has("feed inbox").lacks(`\feed`)
}
