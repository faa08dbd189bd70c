package live

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"log/slog"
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
	go func() { w.CloseWithError(Command(ctx, dice, args, strings.NewReader("nonsense\r\r\ufeff1\r"), w)) }()
	line := must(bufio.NewReader(r).ReadString('\n'))
	cancel()
	must(io.ReadAll(r))
	if rows := must(recording.Parse(must(os.ReadFile(args[5])))); len(rows) != 4 || !strings.HasPrefix(line, `"0 `) {
		t.Errorf("got %q and %d rows, want a sum of 0 and the rows start, request, fire, synced", line, len(rows))
	}
}

func TestCommandNeedsKeysBeyondLoopback(t *testing.T) {
	var log strings.Builder
	logger := slog.New(slog.NewTextHandler(&log, nil))
	key := must(Key(t.TempDir()))
	for _, c := range []struct {
		flags           string
		refused, warned bool
	}{
		{"--peers 127.0.0.1:0,localhost:1,[::1]:1", false, false},
		{"--peers 127.0.0.1:0," + key + "@b:1", false, false},
		{"--peers 127.0.0.1:0,b:1", true, false},
		{"--peers :0", true, false},
		{"--peers 127.0.0.1:0,b:1 --insecure", false, true},
		{"--peers 127.0.0.1:0 --insecure", false, false},
	} {
		log.Reset()
		_, _, err := parseFlags(strings.Fields(c.flags), io.Discard, logger)
		if warned := strings.Contains(log.String(), "--insecure"); (err != nil) != c.refused || warned != c.warned {
			t.Errorf("%s: got error %v and warning %t, want refused %t and warning %t", c.flags, err, warned, c.refused, c.warned)
		}
	}
}

func TestCommandTakesTheFirstNodes(t *testing.T) {
	for flags, want := range map[string]string{
		"":                               "[] false",
		"--nodes 3,n1,2 --introductions": "[n1 n2 n3] true",
		"--nodes 1,1":                    `invalid ID "1"`,
		"--nodes 0":                      `invalid ID "0"`,
		"--nodes 1,":                     `invalid ID ""`,
	} {
		config, _, err := parseFlags(strings.Fields(flags), io.Discard, slog.Default())
		if got := fmt.Sprint(config.Nodes, config.Introductions, err); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", flags, got, want)
		}
	}
}
