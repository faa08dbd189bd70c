package spec_test

import (
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/spec"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/wire"
)

const (
	cartFile = `file {name: "cart.proto" syntax: "proto3" dependency: ["cloudstate/entity_key.proto", "google/protobuf/empty.proto"]
		message_type {name: "In"
			field {name: "user" number: 2 type: TYPE_STRING label: LABEL_OPTIONAL options {[cloudstate.entity_key]: true}}
			field {name: "shop" number: 1 type: TYPE_INT32 label: LABEL_OPTIONAL}}
		service {name: "Cart" method {name: "Add" input_type: ".In" output_type: ".google.protobuf.Empty"}}}`
	fromLog    = `options {[cloudstate.eventing] {in {event_log: "log"}}}`
	cartEntity = `entities {entity_type: "cloudstate.eventsourced.EventSourced" service_name: "Cart"}`
)

// cart returns the spec of a cart after a replacement in its description.
func cart(t *testing.T, old, with string) (*spec.Spec, error) {
	set, described := new(descriptorpb.FileDescriptorSet), new(wire.EntitySpec)
	for text, m := range map[string]proto.Message{cartFile + cartFile: set, cartEntity: described} {
		if err := prototext.Unmarshal([]byte(strings.ReplaceAll(text, old, with)), m); err != nil {
			t.Fatal(err)
		}
	}
	described.Proto, _ = proto.Marshal(set)
	return spec.New(described)
}

func TestInvalidDiscoveryIsExplained(t *testing.T) {
	for _, c := range [][3]string{
		{cartEntity, "", "no entities"},
		{cartEntity, cartEntity + cartEntity, "registered twice"},
		{cartEntity, "service_info {protocol_minor_version: 3}", "unsupported protocol 0.3"},
		{"eventsourced.EventSourced", "View", "unsupported entity type"},
		{`service_name: "Cart"`, `service_name: "In"`, "do not have it"},
		{`".In"`, `".Other"`, "lack Other"},
		{`"Add"`, `"Add" client_streaming: true`, "stream as input"},
		{`"Add"`, `"Add" server_streaming: true`, "stream as output"},
		{"true", "false", "service Cart: method Add: its input In has no entity key"},
		{"OPTIONAL", "REPEATED", "is a list"},
		{`"Add"`, `"Add" options {[cloudstate.eventing] {in {topic: "t"} out {topic: "t"}}}`, "its own source"},
		{`"Add"`, `"Add" options {[cloudstate.eventing] {out {topic: ".."}}}`, "invalid topic"},
		{`"Add"`, `"Put" input_type: ".In" output_type: ".In" ` + fromLog + `} method {name: "Add" ` + fromLog, "Put takes the same events"},
	} {
		if _, err := cart(t, c[0], c[1]); !strings.Contains(fmt.Sprint(err), c[2]) {
			t.Errorf("got error %v, want %q", err, c[2])
		}
	}
}

func TestEntityIDIsTextOfKeys(t *testing.T) {
	for _, c := range []struct{ old, with, input, want string }{
		{"", "", "\x12\x01a\x08\x07\x12\x03ann", "ann"},
		{"", "", "\x08\x07", ""},
		{"", "", "\x12\x01a\x08", "error"},
		{"STRING", "BYTES", "\x12\x01\xff", "ff"},
		{"TYPE_INT32", "TYPE_INT32 options {[cloudstate.legacy_entity_key]: true}", "\x08\x07\x12\x03ann", "ann-7"},
	} {
		s, err := cart(t, c.old, c.with)
		if err != nil {
			t.Fatal(err)
		}
		got, err := s.Method("Cart", "Add").EntityID([]byte(c.input))
		if err != nil {
			got = "error"
		}
		if got != c.want {
			t.Errorf("%q: got %q and error %v, want %q", c.input, got, err, c.want)
		}
	}
}

func TestEntityIDDoesNotDecodeLists(t *testing.T) {
	s, err := cart(t, "1 type: TYPE_INT32 label: LABEL_OPTIONAL", `3 type: TYPE_MESSAGE type_name: ".In" label: LABEL_REPEATED`)
	if err != nil {
		t.Fatal(err)
	}
	input := []byte(strings.Repeat("\x1a\x00", 1000))
	if got := testing.AllocsPerRun(1, func() { _, err = s.Method("Cart", "Add").EntityID(input) }); got > 100 || err != nil {
		t.Errorf("got %v allocations and error %v, want few for 1,000 parts", got, err)
	}
}
