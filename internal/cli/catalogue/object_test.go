package catalogue

import (
	"context"
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// TestClientOfLiveNodesPrintsItsResults leaves one node out.
func TestClientOfLiveNodesPrintsItsResults(t *testing.T) {
	for nodes, o := range map[string]objects{"1,2,3,4": {}, "1,2,3": {trusted: true}} {
		var peers []string
		for range strings.Count(nodes, ",") + 2 {
			peers = append(peers, livetest.FreeAddress(t))
		}
		var running sync.WaitGroup
		var printed livetest.Buffer
		ctx, cancel := context.WithCancel(t.Context())
		start := func(id int, input string, output io.Writer) {
			args := []string{"live", "--id", fmt.Sprint(id), "--data", t.TempDir(), "--nodes", nodes, "--peers", strings.Join(peers, ",")}
			running.Go(func() {
				if err := objectLab(o).Run(ctx, args, strings.NewReader(input), output); err != nil {
					t.Error(err)
				}
			})
		}
		for id := 2; id < len(peers); id++ {
			start(id, "", io.Discard)
		}
		start(len(peers), fmt.Sprintf("%q\n%q\n%q\n", "a", strings.Repeat("x", 1<<16), "b"), &printed)
		livetest.Wait(func() bool { return strings.Count(printed.String(), "\n") == 3 })
		cancel()
		running.Wait()
		want := fmt.Sprintf(`{"Index":1,"Client":%d,"Text":"a","Sum":3904355907}
{"Error":"the command is too large: want at most 60 KiB"}
{"Index":2,"Client":%[1]d,"Text":"b","Sum":2659403885}
`, len(peers))
		if got := printed.String(); got != want {
			t.Errorf("nodes %s: got %s, want %s", nodes, got, want)
		}
	}
}
