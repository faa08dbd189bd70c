//go:build integration

package consoletest

import (
	"encoding/json"
	"flag"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/query"
)

var browser = flag.Bool("browser", false, "run the tests in Chromium; needs npm ci in testdata/browser")

// scenes has a method for each setting in which browser tests begin. A test names its method.
type scenes struct{}

// scene has the values that a script gets, of which "server" is required. A func() among them is
// a cue, which the script calls by its name.
type scene map[string]any

// TestInABrowser runs each test of the files testdata/browser/*.test.js in a new scene.
func TestInABrowser(t *testing.T) {
	if !*browser {
		t.Skip("needs Chromium and Node: -browser runs it, as .ci/run does")
	}
	chromium := findChromium()
	for _, file := range must(filepath.Glob("testdata/browser/*.test.js")) {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".test.js"), func(t *testing.T) {
			var tests []struct{ Scene, Name string }
			must(0, json.Unmarshal(runScript(t, file), &tests))
			for _, test := range tests {
				t.Run(test.Name, func(t *testing.T) {
					runScript(t, file, test.Name, chromium, setScene(t, test.Scene))
				})
			}
		})
	}
}

// findChromium returns the path of the browser. The short form prefers the headless shell, which has the same engine.
// The whole browser also draws its own controls in each window, which takes longer than most tests.
func findChromium() string {
	if shell, err := exec.LookPath("chromium-headless-shell"); err == nil && !fulltest.Long() {
		return shell
	}
	return must(exec.LookPath("chromium"))
}

func runScript(t *testing.T, arguments ...string) []byte {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), "node", arguments...).CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return out
}

// setScene calls a method of scenes, serves its cues, and returns its values as JSON.
func setScene(t *testing.T, name string) string {
	t.Helper()
	method := reflect.ValueOf(scenes{}).MethodByName(name)
	if !method.IsValid() {
		t.Fatalf("scenes has no method %q", name)
	}
	set := method.Interface().(func(*testing.T) scene)(t)
	cues := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if cue, ok := set[r.URL.Path[1:]].(func()); ok {
			cue()
		} else {
			http.NotFound(w, r)
		}
	}))
	t.Cleanup(cues.Close)

	values := scene{"cues": cues.URL, "phoneSchemes": fulltest.Sample(t, 1, []string{"light", "dark"})}
	for key, value := range set {
		if _, isCue := value.(func()); !isCue {
			values[key] = value
		}
	}
	return string(must(json.Marshal(values)))
}

// Shop is the application of the tests, in which nothing has happened yet.
func (scenes) Shop(t *testing.T) scene {
	return scene{"server": serve(t, query.SQL(), trustsProxy).behindProxy()}
}

// Guarded is a Shop that needs a login.
func (scenes) Guarded(t *testing.T) scene {
	s, token := serveGuarded(t, "olga", query.SQL())
	return scene{"server": s.url, "token": token}
}

// Troubled has runs and entities in each condition.
func (scenes) Troubled(t *testing.T) scene {
	return scene{"server": serve(t, query.SQL(), trustsProxy).troubled().behindProxy()}
}

// Everything has something on each screen.
func (scenes) Everything(t *testing.T) scene {
	receiver, allowed := goneReceiver(t)
	s := serve(t, query.SQL(), withErrands(1), withQueues(t), withPools, withBroker, withViews, allowed, trustsProxy)
	s.troubled().crowded().shortOfWorkers().connected().indexed(3)
	s.switchedOff(strings.Repeat("k", 1024), receiver)
	for _, id := range []string{"long", "undo", "declined"} {
		s.errand(id, "It failed")
	}
	return scene{"server": s.behindProxy()}
}
