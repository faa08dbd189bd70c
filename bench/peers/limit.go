//go:build linux

package main

import (
	"bufio"
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
)

var limitSystem = system{
	name: "limit", updatesOnly: true, note: "net/http, a map and a synced log: the limit for a server behind net/http",
	start: func(_ context.Context, s *site) error {
		return s.startSelf(s.addresses[0], filepath.Join(s.directory, "log"))
	},
	connect: connectHandlers, serve: serveLimit,
}

// The log begins as zeros, so that a sync changes no metadata. Larger writes would leave larger pages, whose syncs cost more.
const (
	limitLogBytes   = 32 << 20
	limitChunkBytes = 128 << 10
)

// syncedLog has counters, and a file with a line "KEY VALUE" for each update. Updates that arrive during a sync share the next one.
type syncedLog struct {
	file   *os.File
	offset int64
	wake   chan struct{}

	mu      sync.Mutex
	values  map[string]int64
	pending []byte
	synced  chan struct{} // is closed when pending is durable
}

func serveLimit(arguments []string) (err error) {
	l := &syncedLog{values: map[string]int64{}, wake: make(chan struct{}, 1), synced: make(chan struct{})}
	if l.file, err = os.OpenFile(arguments[1], os.O_RDWR|os.O_CREATE, 0o644); err != nil {
		return err
	}
	if err := l.recover(); err != nil {
		return err
	}
	handle("add", l.add)
	failed := make(chan error)
	go func() { failed <- l.write() }()
	go func() { failed <- http.ListenAndServe(arguments[0], nil) }()
	return <-failed
}

func (l *syncedLog) recover() error {
	for reader := bufio.NewReader(l.file); ; {
		line, err := reader.ReadSlice('\n')
		if err != nil { // the zeros, or the end
			break
		}
		key, value, _ := strings.Cut(string(line[:len(line)-1]), " ")
		if l.values[key], err = strconv.ParseInt(value, 10, 64); err != nil {
			return err
		}
		l.offset += int64(len(line))
	}
	zeros := make([]byte, limitChunkBytes)
	for at := int64(0); l.offset == 0 && at < limitLogBytes; at += limitChunkBytes {
		if _, err := l.file.WriteAt(zeros, at); err != nil {
			return err
		}
	}
	return l.file.Sync()
}

func (l *syncedLog) add(key string, n int64) (int64, error) {
	l.mu.Lock()
	n += l.values[key]
	l.values[key] = n
	if len(l.pending) == 0 {
		l.wake <- struct{}{} // once for each batch, so there is room
	}
	l.pending = fmt.Appendf(l.pending, "%s %d\n", key, n)
	synced := l.synced
	l.mu.Unlock()
	<-synced
	return n, nil
}

func (l *syncedLog) write() error {
	var batch []byte
	for {
		<-l.wake
		l.mu.Lock()
		batch, l.pending = l.pending, batch[:0]
		synced := l.synced
		l.synced = make(chan struct{})
		l.mu.Unlock()
		if _, err := l.file.WriteAt(batch, l.offset); err != nil {
			return err
		}
		if err := syscall.Fdatasync(int(l.file.Fd())); err != nil {
			return err
		}
		l.offset += int64(len(batch))
		close(synced)
	}
}
