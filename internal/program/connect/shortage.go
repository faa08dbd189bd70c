package connect

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file finds a shortage of memory on other nodes. They take the messages of a source in spite of it.

const (
	// shortageAge is the time for which an answer counts. Sources read on for that long.
	shortageAge = time.Second
	// shortageWait bounds the delay of a read. A partition that does not answer sends no receipts either, which stops its sources.
	shortageWait = 250 * time.Millisecond
)

// Shortage asks the partitions of a cluster about their memory. The zero value is ready, and safe for concurrent use.
type Shortage struct {
	mu         sync.Mutex
	partitions int
	asked      time.Time
	short      atomic.Bool
}

// IsShort reports whether the node of some partition was short of memory a moment ago.
func (s *Shortage) IsShort(door Door) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Since(s.asked) < shortageAge {
		return s.short.Load()
	}
	ctx, cancel := context.WithTimeout(context.Background(), shortageWait)
	defer cancel()
	if s.partitions == 0 {
		s.partitions = findingsOf(ctx, door, 0).Partitions
	}
	s.short.Store(false)
	var group sync.WaitGroup
	for p := range s.partitions {
		group.Go(func() { s.short.CompareAndSwap(false, findingsOf(ctx, door, msg.Partition(p)).Short) })
	}
	group.Wait()
	s.asked = time.Now()
	return s.short.Load()
}

// findingsOf returns the last slice of a survey, which is empty without an answer. It begins behind all kinds, so it reads nothing.
func findingsOf(ctx context.Context, door Door, p msg.Partition) *msg.Findings {
	survey := &msg.Survey{Partition: p, Subject: msg.SubjectParked, From: msg.Ref{Kind: "~"}, Limit: 1}
	return cmp.Or(door.Do(ctx, &msg.Request{Operation: msg.OperationSurvey, Survey: survey}).Findings, new(msg.Findings))
}
