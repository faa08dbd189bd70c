package bench

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"path/filepath"
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// useReplicas starts replicas in a directory and gives the work to their leader.
func (l *lineRun) useReplicas(ctx context.Context, directory string) error {
	c := l.cluster
	if err := c.startReplicas(ctx, directory, l.bench.options.Replicas); err != nil {
		return err
	}
	leader, err := c.waitForLeader(ctx)
	if err != nil {
		return err
	}
	return l.moveWork(ctx, leader, leader)
}

func (c *cluster) startReplicas(ctx context.Context, directory string, count int) error {
	var unused []net.Listener
	var addresses []string
	defer func() {
		for _, listener := range unused {
			_ = listener.Close()
		}
	}()
	for range count {
		listener, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0")
		if err != nil {
			return err
		}
		unused, addresses = append(unused, listener), append(addresses, listener.Addr().String())
	}
	for i, listener := range unused {
		config := c.config
		config.Replicas, config.Advertise = strings.Join(addresses, ","), addresses[i]
		config.DataDir = filepath.Join(directory, fmt.Sprint("replica-", i+1))
		config.ListenForReplicas = func(context.Context, string, string) (net.Listener, error) { return listener, nil }
		e := newEnvironment(c.app, c.keys, c.callers)
		e.log = c
		if err := e.start(ctx, config); err != nil {
			return err
		}
		c.nodes, unused = append(c.nodes, e), unused[1:]
	}
	return nil
}

func (c *cluster) waitForLeader(ctx context.Context) (*environment, error) {
	ctx, cancel := context.WithTimeout(ctx, movesMax)
	defer cancel()
	for {
		var status answer.Replicas
		body, err := c.nodes[0].request(ctx, http.MethodGet, "/v1/replicas")
		if err == nil && json.Unmarshal(body, &status) == nil && status.Leader != 0 {
			return c.nodes[status.Leader-1], nil
		}
		if late := pause(ctx, statusEvery); late != nil {
			return nil, fmt.Errorf("wait for a leader of the replicas: %w", errors.Join(late, err))
		}
	}
}
