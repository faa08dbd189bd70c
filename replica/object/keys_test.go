//go:build linux || darwin || windows

package object

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"os"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/live"
)

func TestDistantPeerNeedsItsKeyOrInsecure(t *testing.T) {
	t.Parallel()
	key, err := live.Key(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		peer              string
		insecure, refused bool
	}{
		{"b.invalid:7071", false, true},
		{"b.invalid:7071", true, false},
		{key + "@b.invalid:7071", false, false},
		{"localhost:7071", false, false},
	} {
		network := live.Config{
			Self: 1, Peers: map[replica.ID]string{1: "127.0.0.1:0", 2: c.peer}, Insecure: c.insecure, Dir: t.TempDir(), Logger: slog.New(slog.DiscardHandler),
			Dial: func(context.Context, string, string) (net.Conn, error) { return nil, errors.New("no network") },
		}
		same := func(sum *int, _ int) int { return *sum }
		node, err := Start(network, Config{}, same, same)
		if err == nil {
			node.Close()
		}
		if (err != nil) != c.refused {
			t.Errorf("%+v: got %v", c, err)
		}
		if files, _ := os.ReadDir(network.Dir); err != nil && (len(files) > 0 || !strings.Contains(err.Error(), "Config.Insecure")) {
			t.Errorf("%+v: got %v and the files %v, want advice and no file", c, err, files)
		}
	}
}
