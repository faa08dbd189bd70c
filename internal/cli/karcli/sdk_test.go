//go:build integration

package karcli_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// TestApplicationMayUseAllOfTheSDK runs an application that calls each function of kar-sdk,
// with HTTP/1.1 and HTTP/2.
func TestApplicationMayUseAllOfTheSDK(t *testing.T) {
	fulltest.Slow(t, "runs Node")
	if _, err := os.Stat("testdata/node/node_modules/kar-sdk"); err != nil {
		t.Skip("kar-sdk is not installed: run npm ci in internal/cli/karcli/testdata/node")
	}
	for _, protocol := range []string{"", "-h2c"} {
		t.Run("callbacks"+protocol, func(t *testing.T) {
			address := serve(t)
			t.Setenv("H2C", strings.TrimPrefix(protocol, "-"))
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			line := fmt.Sprintf("run -app sdk -actors Thing -service svc -app_port %d %s -- node testdata/node/sdk.js", livetest.FreePort(t), protocol)
			code, out, errors := runKAR(ctx, address, strings.Fields(line)...)
			if code != 0 || !strings.Contains(out, "[STDOUT] ok\n") {
				t.Errorf("got %d\n%s\n%s", code, out, errors)
			}
		})
	}
}

func TestClientsInJavaAndPython(t *testing.T) {
	fulltest.Slow(t, "runs Java and Python")
	address := serve(t)
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan struct{})
	t.Setenv("KAR_DRILL_APP", "1")
	t.Setenv("KAR_DRILL_PID", t.TempDir()+"/pid")
	go func() {
		defer close(ended)
		runKAR(ctx, address, "run", "-app", "x", "-actors", "Counter", "-app_port", fmt.Sprint(livetest.FreePort(t)), "--", os.Args[0])
	}()
	defer func() { stop(); <-ended }()
	for program, file := range map[string]string{"java": "testdata/java/Smoke.java", "python3": "testdata/python/smoke.py"} {
		t.Run(program, func(t *testing.T) {
			if _, err := exec.LookPath(program); err != nil {
				t.Skipf("%s is not installed", program)
			}
			code, out, errors := runKAR(t.Context(), address, "run", "-app", "x", "--", program, file)
			if code != 0 || !strings.Contains(out, "[STDOUT] ok\n") {
				t.Errorf("got %d\n%s\n%s", code, out, errors)
			}
		})
	}
}
