//go:build linux

package main

import (
	"context"
	_ "embed"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/holdfast-io/holdfast/internal/base/launcher"
)

const nodeSDKVersion = "1.17.2"

//go:embed node/service.js
var nodeService []byte

var (
	holdfastNode = system{name: "holdfast-node", node: true, note: "this checkout with --services",
		start: startHoldfastNode, connect: connectNode, serve: serveHoldfast}
	restateNode = system{name: "restate-node", node: true, peer: true, callsOut: true, note: "one node; its ratios are to holdfast-node",
		install: installRestate, start: startRestate, connect: connectNode}
)

func nodeSDK(cache string) string { return filepath.Join(cache, "restate-sdk-"+nodeSDKVersion) }

// installNodeSDK returns the versions of Node and of the SDK.
func installNodeSDK(ctx context.Context, cache string) (string, error) {
	const sdk = "@restatedev/restate-sdk@" + nodeSDKVersion
	version, err := exec.CommandContext(ctx, "node", "--version").Output()
	if err != nil {
		return "", fmt.Errorf("node --version: %w", err)
	}
	return "Node " + strings.TrimSpace(string(version)) + ", " + sdk, fromNPM(ctx, nodeSDK(cache), sdk)
}

// startService starts the service that is written with a Restate SDK.
func (s *site) startService(address string) error {
	if !s.system.node {
		return s.startSelf(address)
	}
	file := filepath.Join(s.directory, "service.cjs")
	if err := os.WriteFile(file, nodeService, 0o644); err != nil {
		return err
	}
	return s.launch(launcher.Config{Command: []string{"node", file, port(address)},
		Environment: []string{"NODE_PATH=" + filepath.Join(nodeSDK(s.cache), "node_modules"), "NODE_ENV=production", "RESTATE_LOGGING=WARN"}})
}

func startHoldfastNode(ctx context.Context, s *site) error {
	front, admin, service := s.addresses[0], s.addresses[1], s.addresses[2]
	if err := s.startService(service); err != nil {
		return err
	}
	if err := s.startSelf("serve", "--data", filepath.Join(s.directory, "data"), "--listen", admin, "--services", front); err != nil || s.restarted {
		return err
	}
	return s.register(ctx, admin, service)
}

func connectNode(_ context.Context, s *site) (*connection, error) {
	c, base := newHTTPClient(), "http://"+s.addresses[0]
	return &connection{
		add: func(ctx context.Context, key string, n int64) (int64, error) {
			return post[int64](ctx, c, base+"/tally/"+key+"/add", n)
		},
		workflow: func(ctx context.Context, _ string, n int64) (int64, error) {
			return post[int64](ctx, c, base+"/steps/five", n)
		},
		chain: func(ctx context.Context, name string) (int64, error) {
			return post[int64](ctx, c, base+"/steps/chain", name)
		},
		close:  c.CloseIdleConnections,
		server: s.processes[len(s.processes)-1].Pid(),
	}, nil
}
