//go:build linux

package main

import (
	"context"
	"fmt"
	"os"
	"strings"
	"time"
)

const (
	settleStep = 100 * time.Millisecond
	settledCPU = 2 * cpuTick     // in one step; idle servers poll, and so does settle
	settleMax  = 5 * time.Second // for a system that never rests
)

// cost has the resources that a system has used since its start.
type cost struct {
	cpu, serverCPU time.Duration
	serverWrites   int64
	walBytes       int64
}

// settledCost waits for the work that a system does after its answers, such as indexing or a flush.
// Otherwise the next measurement would pay for it.
func settledCost(ctx context.Context, of *connection) (c cost, err error) {
	c.cpu = settle(func() time.Duration { return cpuTime(family()) })
	c.serverCPU = readProcess(of.server).cpu
	c.serverWrites = writesOf(of.server)
	if of.database == nil {
		return c, nil
	}
	if err := of.database.QueryRow(ctx, `SELECT (pg_current_wal_insert_lsn() - '0/0')::bigint`).Scan(&c.walBytes); err != nil {
		return c, fmt.Errorf("read the position of the WAL: %w", err)
	}
	return c, nil
}

// writesOf returns the number of system calls with which a process has written to files and sockets, without those of the family send.
func writesOf(id int) (count int64) {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/io", id)) // most systems name no server
	_, line, _ := strings.Cut(string(text), "syscw:")
	_, _ = fmt.Sscan(line, &count)
	return count
}

// settle returns the CPU time once the processes have been nearly idle for a step.
func settle(cpu func() time.Duration) time.Duration {
	before := cpu()
	for range settleMax / settleStep {
		time.Sleep(settleStep)
		now := cpu()
		if now-before <= settledCPU {
			return now
		}
		before = now
	}
	progress("  still busy %v after the last answer; later work is not counted", settleMax)
	return before
}
