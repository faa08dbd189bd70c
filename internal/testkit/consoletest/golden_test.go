//go:build integration

package consoletest

import (
	"encoding/json"
	"flag"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/api/console"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/query"
)

var (
	update = flag.Bool("update", false, "write the golden pages")
	record = flag.Bool("record", false, "with -update: record the answers of a real server first")
)

const recordingFile = "testdata/answers.json"

// recording has the answers of the HTTP interface at one time.
type recording struct {
	Now     time.Time
	Answers map[string]json.RawMessage
	server  http.Handler // while recording
}

func (r *recording) ServeHTTP(w http.ResponseWriter, request *http.Request) {
	key := request.Method + " " + request.URL.String()
	if r.Answers[key] == nil && r.server != nil {
		answer := httptest.NewRecorder()
		r.server.ServeHTTP(answer, request)
		r.Answers[key] = answer.Body.Bytes()
	}
	if r.Answers[key] == nil {
		http.Error(w, "use -update -record for "+key, http.StatusTeapot)
		return
	}
	_ = json.NewEncoder(w).Encode(r.Answers[key])
}

func TestPagesMatchTheirGoldens(t *testing.T) {
	api := &recording{Answers: map[string]json.RawMessage{}}
	if *record {
		api.server, api.Now = livetest.Direct(serve(t, query.SQL()).troubled().server.Handler()), time.Now().Add(time.Second).Round(0)
		defer func() { must(0, os.WriteFile(recordingFile, must(json.MarshalIndent(api, "", " ")), 0o644)) }()
	} else {
		must(0, json.Unmarshal(must(os.ReadFile(recordingFile)), api))
	}
	pages := console.New(console.Config{API: api, Now: func() time.Time { return api.Now }})
	for name, address := range map[string]string{
		"now": "", "workflows": "workflows?name=order", "start": "workflows/new?name=order",
		"completed": "workflows/order/o-1", "failed": "workflows/order/o-2", "retrying": "workflows/order/o-3", "awaiting": "workflows/order/o-4",
		"entities": "entities/till", "entity": "entities/till/front", "locked": "entities/desk/front",
		"stuck": "stuck", "schedules": "schedules", "query": "query?sql=SELECT+kind,key+FROM+entities+WHERE+kind='till'",
	} {
		answer, file := httptest.NewRecorder(), "testdata/pages/"+name+".html"
		pages.ServeHTTP(answer, httptest.NewRequest(http.MethodGet, "/ui/"+address, nil))
		got := answer.Body.String()
		if name != "now" && answer.Code == http.StatusOK { // one page has the layout
			got = got[strings.Index(got, "<main"):strings.Index(got, "</main>")]
		}
		if *update {
			must(0, os.WriteFile(file, []byte(got), 0o644))
		}
		if got != string(must(os.ReadFile(file))) || answer.Code != http.StatusOK {
			t.Errorf("/ui/%s has status %d and differs from %s: run with -update, and read the difference", address, answer.Code, file)
		}
	}
}
