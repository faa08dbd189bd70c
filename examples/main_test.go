//go:build integration

package examples_test

import (
	"os"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/examples/bank/bank"
	"github.com/holdfast-io/holdfast/examples/feed/feed"
	"github.com/holdfast-io/holdfast/examples/hello/hello"
	"github.com/holdfast-io/holdfast/examples/miner/miner"
	"github.com/holdfast-io/holdfast/examples/rides/rides"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest"
)

// Goal: the examples keep their promises through crashes. Method: this program starts itself as the
// server of one example, and kills it at work.

const (
	appVariable    = "HOLDFAST_EXAMPLE" // names the app of the process that serves
	killsProcesses = "kills processes"
)

var apps = map[string]*holdfast.App{
	"bank": bank.App(), "feed": feed.App(), "hello": hello.App(), "miner": miner.App(), "rides": rides.App(), "shop": shopApp(),
}

func TestMain(m *testing.M) { crashtest.Main(m, apps[os.Getenv(appVariable)]) }

// start serves an example until the end of the test.
func start(t *testing.T, app string, seed uint64) *crashtest.Server {
	t.Helper()
	t.Setenv(appVariable, app)
	return crashtest.Start(t, seed)
}

func TestAppsValidate(t *testing.T) {
	for name, app := range apps {
		if err := app.Validate(); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}
