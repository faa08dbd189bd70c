package spec

import (
	"testing"

	"google.golang.org/genproto/googleapis/api/annotations"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

// field encodes one occurrence of a field that is a string or a message.
func field(number protowire.Number, content string) string {
	return string(protowire.AppendString(protowire.AppendTag(nil, number, protowire.BytesType), content))
}

// decodedOptions returns the options of a method after their way through a discovery.
func decodedOptions(t *testing.T, options string) proto.Message {
	method := field(1, "M") + field(2, ".In") + field(3, ".In") + field(4, options)
	files, err := filesOf([]byte(field(1, field(1, "f.proto")+field(4, field(1, "In"))+field(6, field(1, "S")+field(2, method)))))
	if err != nil {
		t.Fatal(err)
	}
	file, err := files.FindFileByPath("f.proto")
	if err != nil {
		t.Fatal(err)
	}
	return file.Services().Get(0).Methods().Get(0).Options()
}

func TestEventingIsTheMergeOfItsOptions(t *testing.T) {
	legacy := func(content string) string { return field(legacyEventing, content) }
	in, out := field(1081, field(1, field(2, "a"))), field(1081, field(2, field(1, "b")))
	for name, c := range map[string]struct{ options, in, out string }{
		"one legacy option":            {legacy(field(1, "a") + field(2, "b")), "a", "b"},
		"two legacy options":           {legacy(field(1, "a")) + field(50004, "x") + legacy(field(2, "b")), "a", "b"},
		"the later topic counts":       {legacy(field(1, "x")) + legacy(field(1, "a")), "a", ""},
		"legacy discard is no topic":   {legacy(field(1, "a") + field(2, "discard")), "a", ""},
		"discard is a topic in 0.2":    {field(1081, field(2, field(1, "discard"))), "", "discard"},
		"two options of 0.2":           {in + out, "a", "b"},
		"an option of the application": {in + out + legacy("mine"), "a", "b"},
	} {
		if e := eventingOf(decodedOptions(t, c.options)); e.GetIn().GetTopic() != c.in || e.GetOut().GetTopic() != c.out {
			t.Errorf("%s: got %v, want the topics %q and %q", name, e, c.in, c.out)
		}
	}
}

func TestRouteIsTheMergeOfItsOptions(t *testing.T) {
	number := annotations.E_Http.TypeDescriptor().Number()
	options := decodedOptions(t, field(number, field(4, "/path"))+field(number, field(7, "*")))
	if rule := proto.GetExtension(options, annotations.E_Http).(*annotations.HttpRule); rule.GetPost() != "/path" || rule.GetBody() != "*" {
		t.Errorf("got %v, want the path and the body", rule)
	}
}
