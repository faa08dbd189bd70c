package raft

import (
	"context"
	"sync/atomic"
	"time"
)

// This file lets a follower read its files before it succeeds a leader that cannot read its own. Such a leader still serves
// most requests, while a successor with the same fault may not even recover (docs/design/replicas.md#failed-reads).

const (
	// probeSlicesMax bounds a probe to about 128 MiB, which a slow disk reads in a few seconds. Each file adds one slice.
	probeSlicesMax = 16 << 10
	// probeLasts is the time for which a probe counts. It is much longer than fitterFor.
	probeLasts = 30 * time.Second
)

// probe passes a leader's demand to keepJudging, which does the reads.
type probe struct {
	wanted atomic.Bool
	ended  atomic.Pointer[time.Time]
}

// demand reports whether there was a recent probe, and asks for one otherwise.
func (p *probe) demand() bool {
	ended := p.ended.Load()
	recent := ended != nil && time.Since(*ended) < probeLasts
	p.wanted.Store(!recent)
	return recent
}

func (p *probe) end() {
	p.ended.Store(new(time.Now()))
	p.wanted.Store(false)
}

// probeFiles reads the files of the manifest until the directory notes a fault. Of a large state it reads only the end of
// each file, without which no row of it can be found.
func (c *localCopy) probeFiles(ctx context.Context) {
	data, _ := c.current()
	m, err := data.Files().Manifest()
	if err != nil { // the copy was closed or replaced
		return
	}
	total := 1
	for _, file := range m.Files {
		total += file.Slices
	}
	for _, file := range m.Files {
		share := 1 + file.Slices*probeSlicesMax/total
		for first := max(0, file.Slices-share); first < file.Slices; first += readSlicesMax {
			if ctx.Err() != nil || data.ReadFault() != nil {
				return
			}
			_, _ = data.Files().Read(file.ID, first, min(readSlicesMax, file.Slices-first)) // the directory notes the errors that count
		}
	}
}
