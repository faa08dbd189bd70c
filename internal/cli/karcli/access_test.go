//go:build integration

package karcli_test

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/api/access/accesstest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

func TestCommandsLogInAsWorkers(t *testing.T) {
	site := accesstest.NewSite(t)
	s, err := server.New(server.Config{WithoutApp: true, Frontends: []server.Frontend{server.KAR(server.KARConfig{})}, DataDir: t.TempDir(), Partitions: 1,
		Listen: "127.0.0.1:0", Access: server.Access(site.Config), Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	livetest.Serve(t, s)
	flags := " -app a -tls-ca " + site.TLSClientCA
	for line, want := range map[string]string{
		"get" + flags: "needs a login",
		"get" + flags + " -token " + site.Token("ada", access.Call):                                                    "needs the role worker",
		"run" + flags + " -token " + site.Token("w1", access.Worker) + " -- echo connected":                            "connected",
		"run" + flags + " -server 127.0.0.1:0 -data " + t.TempDir() + " -tokens " + site.Tokens + " -- echo connected": "connected",
	} {
		if _, out, errors := runKAR(t.Context(), s.Addr(), strings.Fields(line)...); !strings.Contains(out+errors, want) {
			t.Errorf("%s: got %q and %q, want %q", line, out, errors, want)
		}
	}
}
