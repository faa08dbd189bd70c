//go:build integration

package node_test

import (
	"bytes"
	"context"
	"encoding/base64"
	"testing"

	"github.com/holdfast-io/holdfast/internal/base/keyring"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/marks"
	"github.com/holdfast-io/holdfast/internal/program"
)

// keyedFlows is flows with keys of encryption.
type keyedFlows struct {
	*flows
	keys *keyring.Ring
}

func (k keyedFlows) Describe() program.Description {
	d := k.flows.Describe()
	d.Keys = k.keys
	return d
}

func TestMarksOfActivitiesHideTheRunWithEncryption(t *testing.T) {
	const id = "Rumpelstiltskin"
	ring, err := keyring.Parse([]byte("one " + base64.StdEncoding.EncodeToString([]byte("0123456789abcdefghijklmnopqrstuv"))))
	if err != nil {
		t.Fatal(err)
	}
	for _, keys := range []*keyring.Ring{nil, ring} {
		r, seen := newRig(t), make(chan []byte, 1)
		f := newFlows(map[string]attemptFunc{"look": func(context.Context, *msg.TaskRun, func(string)) (string, error) {
			memory := r.host.Marks()
			seen <- bytes.Clone(memory[len(memory)/2/marks.Bytes*marks.Bytes:]) // the half of the activities
			return "done", nil
		}})
		if err := r.startAs(keyedFlows{f, keys}); err != nil {
			t.Fatal(err)
		}
		r.wantOutput(r.flow(id, plan{Activities: []string{"look"}}), `["done"]`)
		r.stop()
		memory := <-seen
		if found, readable := marks.Read(memory), bytes.Contains(memory, []byte(id)); len(found) != 1 || readable != (keys == nil) {
			t.Errorf("encrypted: %v; got %d marks, want 1; the id is readable: %v", keys != nil, len(found), readable)
		}
	}
}
