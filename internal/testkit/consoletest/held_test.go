//go:build integration

package consoletest

import (
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/store/backup"
	"github.com/holdfast-io/holdfast/server"
)

func TestFirstScreenShowsAHoldAndEndsIt(t *testing.T) {
	dir := t.TempDir()
	inDir := func(c *server.Config) { c.DataDir = dir }
	t.Run("the original", func(t *testing.T) {
		s := serve(t, inDir)
		must(visits.Submit(s.client, "ann", ""))
		if shown := s.open("/ui/").text(); strings.Contains(shown, "is restored") {
			t.Errorf("data that is not restored is shown as such:\n%s", shown)
		}
	})
	must(0, backup.WriteMark(dir, msg.TimeOf(time.Now()), true))

	s := serve(t, inDir)
	s.open("/ui/workflows/visit/ann").has("This data is restored, and held")
	question := s.open("/ui/").has("This data is restored, and held.").has("holdfast activate").press("Activate…", "")
	question.has("Stop the original server first").confirm("typed=yes").has("nothing was done")
	s.open("/ui/").has("This data is restored, and held.")

	if shown := question.confirm("typed=activate").has("Activated the restored data").text(); strings.Contains(shown, "is restored, and held") {
		t.Errorf("the first screen still shows the hold:\n%s", shown)
	}
	must(0, leave.Submit(s.client, "ann", "bye"))
	if got := must(visits.Result(s.client, "ann")); got != "bye" {
		t.Errorf("got the result %q, want bye", got)
	}
}
