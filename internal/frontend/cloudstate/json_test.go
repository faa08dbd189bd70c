package cloudstate

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"
)

// DescriptorsForTest has the message t.Sale.
func DescriptorsForTest() []byte {
	var set descriptorpb.FileDescriptorSet
	if err := prototext.Unmarshal([]byte(`file {name: "t.proto" package: "t" syntax: "proto3" message_type {name: "Sale" reserved_range {start: 7 end: 8}
		field {name: "user_id" number: 1 type: TYPE_STRING} field {name: "count" number: 2 type: TYPE_INT32}
		field {name: "parts" number: 4 label: LABEL_REPEATED type: TYPE_MESSAGE type_name: ".t.Sale.PartsEntry"}
		nested_type {name: "PartsEntry" options {map_entry: true}
			field {name: "key" number: 1 type: TYPE_STRING} field {name: "value" number: 2 type: TYPE_MESSAGE type_name: ".t.Sale"}}}}`), &set); err != nil {
		panic(err)
	}
	encoded, _ := proto.Marshal(&set)
	return encoded
}

func TestEventBecomesJSONUnlessItIsNewerThanTheDescriptors(t *testing.T) {
	types, err := typesIn(DescriptorsForTest())
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range [][3]string{
		{urlProtobuf + "t.Sale", "\x0a\x01a", `{"userId":"a","count":0,"parts":{}}`},
		{urlProtobuf + "t.Sale", "\x18\x01\x38\x01", `{"userId":"","count":0,"parts":{}}`}, // removed fields
		{urlProtobuf + "t.Sale", "\x28\x01", "lack a field: number 5 of t.Sale"},
		{urlProtobuf + "t.Sale", "\x22\x04\x12\x02\x28\x01", "lack a field: number 5 of t.Sale"},
		{urlProtobuf + "t.Sale", "\x0a\x09", "the bytes are no t.Sale"},
		{urlProtobuf + "t.Other", "", "no descriptor has the type t.Other"},
		{urlJSON + "Sale", "\x0a\x02{}", "{}"},
		{urlString, "\x0a\x01a", `"a"`},
		{"p.cloudstate.io/int32", "", "has no JSON"},
	} {
		if got, err := (&Any{c[0], []byte(c[1])}).asJSON(types, true); string(got) != c[2] && !strings.Contains(fmt.Sprint(err), c[2]) {
			t.Errorf("%q: got %s and error %v", c, got, err)
		}
	}
	if _, err := (&Any{"t.Sale", []byte("\x28\x01")}).asJSON(types, false); err != nil {
		t.Errorf("got %v for a state with a new field, want no error", err)
	}
}

func TestPathsAreComparedWithDescriptors(t *testing.T) {
	for path, want := range map[string]string{
		"user_id": "", "userId": "", "parts.a.count": "", "parts.*.key": "", "parts.*.value.parts.*": "", "*.value": "",
		"user": "none has state.user", "count.a": "t.Sale lacks state.count.a", "parts.a.b.c": "t.Sale lacks state.parts.a.b", "parts.*.count": "t.Sale lacks state.parts.*.count",
	} {
		input, _ := json.Marshal([][]string{strings.Split(path, ".")})
		if got, err := lacking(DescriptorsForTest(), input); got != want || err != nil {
			t.Errorf("%s: got %q and error %v, want %q", path, got, err, want)
		}
	}
}
