package feed

import (
	"context"
	"encoding/json"
	"fmt"
	"path/filepath"
)

// This file copies the registry of a leader to the other replicas. They have the same history, so its timelines
// hold for the next leader too.

// AwaitRegistry returns the registry and its version, when that differs from known or ctx ends. The text is nil
// if there is nothing new, or the server knows of no backup.
func (f *Feed) AwaitRegistry(ctx context.Context, known string) (text []byte, version string) {
	for ctx.Err() == nil {
		f.mu.Lock()
		changed := f.changed
		version = fmt.Sprint(f.timeline, "-", f.saved.UnixNano())
		if version != known && len(f.registry.Timelines) > 0 {
			text, _ = json.Marshal(f.registry) // texts and numbers have a JSON form
		}
		f.mu.Unlock()
		if text != nil {
			return text, version
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
	return nil, known
}

// StoreRegistry stores a text of AwaitRegistry in a directory on which no feed runs.
func StoreRegistry(dir string, text []byte) error {
	if err := json.Unmarshal(text, new(registry)); err != nil {
		return fmt.Errorf("read the targets of backups: %w", err)
	}
	return WriteFile(filepath.Join(dir, registryName), text)
}
