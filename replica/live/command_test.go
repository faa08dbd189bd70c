package live

import (
	"bufio"
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/replica/recording"
)

func TestCommandAnswersLinesAndRecordsThem(t *testing.T) {
	dir := t.TempDir()
	var key strings.Builder
	must(0, Command(t.Context(), dice, []string{"--data", dir, "--key"}, nil, &key))
	args := []string{"--data", dir, "--peers", strings.TrimSpace(key.String()) + "@127.0.0.1:0", "--record", filepath.Join(dir, "n1.rec")}
	ctx, cancel := context.WithCancel(t.Context())
	r, w := io.Pipe()
	go func() { w.CloseWithError(Command(ctx, dice, args, strings.NewReader("nonsense\n\n1\n"), w)) }()
	line := must(bufio.NewReader(r).ReadString('\n'))
	cancel()
	must(io.ReadAll(r))
	if rows := must(recording.Parse(must(os.ReadFile(args[5])))); len(rows) != 4 || !strings.HasPrefix(line, `"0 `) {
		t.Errorf("got %q and %d rows, want a sum of 0 and the rows start, request, fire, synced", line, len(rows))
	}
}
