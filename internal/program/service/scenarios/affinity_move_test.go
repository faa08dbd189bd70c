//go:build integration

package scenarios

import (
	"bytes"
	"encoding/gob"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// forgetValueHashes makes the journals like those of release 0.4.0, whose hashes all depend on affinities.
func (p *plant) forgetValueHashes() {
	for n, item := range p.log {
		record, err := msg.DecodeRecord(item)
		if err != nil {
			p.t.Fatal(err)
		}
		for i, change := range record.Changes {
			if change.Field != msg.JournalField || change.Kind != msg.ChangeAppend {
				continue
			}
			entry, err := msg.DecodeEntry(change.Value)
			if err != nil {
				p.t.Fatal(err)
			}
			for step := range entry.Steps {
				entry.Steps[step].ValueHash = msg.Fingerprint{}
			}
			record.Changes[i].Value = msg.AppendEntry(nil, &entry)
		}
		p.log[n] = msg.AppendRecord(nil, record)
	}
}

func TestLargeInputOfAnEarlierReleaseFitsAfterRecordedMoves(t *testing.T) {
	for key, want := range map[string]string{"k": "7", "other": ""} {
		p, run := newPlant(t, 0, counterOf("customer", 5000, 1, "k")...), holdfast.Ref{Kind: "post", Key: "p"}
		p.request(ask(msg.OperationSubmit, run, msg.HandlerRun, ""))
		p.settle()
		p.forgetValueHashes()
		p.deploy(counterOf("", 5000, 1, key))
		var log *msg.FieldLog
		for _, former := range []string{"customer", "tenant"} {
			log = msg.NewFieldLog(append(log.Rules(), log.MoveRule(msg.Move{{Kind: "desk", Affinity: former}})))
		}
		for _, partition := range p.partitions {
			partition.SetFieldLog(log)
		}
		p.request(ask(msg.OperationSubmit, run, "onward", "7"))
		p.settle()
		if got := p.request(ask(msg.OperationDescribe, run, "", "")); string(got.Workflow.Output.Body) != want {
			t.Errorf("key %s: got %q, parked %v, want %q", key, got.Workflow.Output.Body, got.Parked, want)
		}
	}
}

type parcelCodec struct{}

func (parcelCodec) ContentType() string { return "application/x-gob" }

func (parcelCodec) Marshal(v any) ([]byte, error) {
	var b bytes.Buffer
	err := gob.NewEncoder(&b).Encode(v)
	return b.Bytes(), err
}

func (parcelCodec) Unmarshal(b []byte, v any) error {
	return gob.NewDecoder(bytes.NewReader(b)).Decode(v)
}

func TestLargeInputInAnotherCodecFitsWithAnotherAffinity(t *testing.T) {
	parts := func(affinity, key string) []holdfast.Part {
		take := holdfast.NewUpdate[parcel, int](holdfast.NewEntity[int]("office"), "take", holdfast.WithCodec(parcelCodec{}))
		post := holdfast.NewWorkflow[void, int]("post")
		onward := holdfast.NewSignal[int](post, "onward")
		reply := holdfast.Address[int]{Kind: "desk", Key: key, Handler: "done", Affinity: affinity}
		return []holdfast.Part{take.Handle(func(*holdfast.UpdateContext[int], parcel) (int, error) { return 0, nil }),
			post.Handle(func(ctx *holdfast.WorkflowContext, _ void) (int, error) {
				if _, err := take.Call(ctx, "o", parcel{strings.Repeat("n", 5000), []holdfast.Address[int]{reply}}); err != nil {
					return 0, err
				}
				return onward.Receive(ctx).Await(ctx)
			})}
	}
	for key, want := range map[string]string{"k": "7", "other": ""} {
		if got := postAfter(t, parts("customer", "k"), parts("", key)); string(got.Workflow.Output.Body) != want {
			t.Errorf("key %s: got %q, parked %v, want %q", key, got.Workflow.Output.Body, got.Parked, want)
		}
	}
}
