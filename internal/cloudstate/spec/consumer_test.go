package spec

import (
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/types/descriptorpb"
)

func TestLegacyEventingNamesTopics(t *testing.T) {
	options := new(descriptorpb.MethodOptions)
	options.ProtoReflect().SetUnknown(protowire.AppendString(protowire.AppendTag(nil, 50003, protowire.BytesType), "\x0a\x01a\x12\x01b"))
	if e := eventingOf(options); e.GetIn().GetTopic() != "a" || e.GetOut().GetTopic() != "b" {
		t.Errorf("got %v, want the topics a and b", e)
	}
}
