package remote

import (
	"bytes"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"reflect"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/holdfast-io/holdfast/internal/frontend/remote/remotetest"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
)

// Goal: the published schema describes the encoding. Method: the test generates the
// schema from the code (names and comments from the source, numbers and types from a
// Visitor) and compares it with the file. Package google.golang.org/protobuf decodes and
// encodes each message with that schema, and the bytes must be equal.
// HOLDFAST_UPDATE=1 writes the file.

const schemaPath = "../../../proto/holdfast/session/v1/session.proto"

// messages has a value of each message of the protocol.
var messages = []codec.Noun{&Hello{}, &Welcome{}, &Request{}, &Answer{}, &Assignment{}, &Completion{}, &Attempt{}, &Credit{}, &Goodbye{}, &Inactive{}, &Taken{},
	&View{}, &Report{}, &Claim{}, &Eviction{}, &Ping{}}

// source has the names and comments of the source code.
type source struct {
	fields   map[string]map[int]string    // names of fields, by noun and number
	comments map[string]map[string]string // by noun and field, or enumeration and constant
	docs     map[string]string
	enums    map[string][]string // constants in order, from 1
}

var messageNames = map[string]string{"header": "Header", "ref": "Ref", "replyTo": "ReplyTo"}

func nameOf(n codec.Noun) string {
	name := reflect.TypeOf(n).Elem().Name()
	if published := messageNames[name]; published != "" {
		return published
	}
	return name
}

func readSource(t *testing.T) *source {
	t.Helper()
	s := &source{map[string]map[int]string{}, map[string]map[string]string{}, map[string]string{}, map[string][]string{}}
	for _, path := range []string{"remote.go", "fields.go", "../codec/codec.go"} {
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.ParseComments)
		if err != nil {
			t.Fatal(err)
		}
		for _, d := range file.Decls {
			switch d := d.(type) {
			case *ast.GenDecl:
				s.readTypes(d)
			case *ast.FuncDecl:
				s.readFields(d)
			}
		}
	}
	return s
}

func (s *source) readTypes(d *ast.GenDecl) {
	last := ""
	for _, spec := range d.Specs {
		switch spec := spec.(type) {
		case *ast.TypeSpec:
			s.docs[spec.Name.Name] = strings.TrimSpace(d.Doc.Text())
			if structure, ok := spec.Type.(*ast.StructType); ok {
				s.comments[spec.Name.Name] = map[string]string{}
				for _, f := range structure.Fields.List {
					for _, name := range f.Names {
						s.comments[spec.Name.Name][name.Name] = strings.TrimSpace(f.Comment.Text())
					}
				}
			}
		case *ast.ValueSpec:
			if name, ok := spec.Type.(*ast.Ident); ok && d.Tok == token.CONST {
				last = name.Name
			}
			if constant := spec.Names[0].Name; last != "" && strings.HasSuffix(last, "Kind") && ast.IsExported(constant) {
				s.enums[last] = append(s.enums[last], constant)
				if s.comments[last] == nil {
					s.comments[last] = map[string]string{}
				}
				s.comments[last][constant] = strings.TrimSpace(spec.Comment.Text())
			}
		}
	}
}

// readFields finds the names of the fields in a method Fields.
func (s *source) readFields(d *ast.FuncDecl) {
	if d.Name.Name != "Fields" || d.Recv == nil {
		return
	}
	noun := d.Recv.List[0].Type.(*ast.StarExpr).X.(*ast.Ident).Name
	if published := messageNames[noun]; published != "" {
		noun = published
	}
	s.fields[noun] = map[int]string{}
	ast.Inspect(d.Body, func(n ast.Node) bool {
		call, ok := n.(*ast.CallExpr)
		if !ok {
			return true
		}
		number := 0
		for _, a := range call.Args {
			if literal, ok := a.(*ast.BasicLit); ok && literal.Kind == token.INT && number == 0 {
				number, _ = strconv.Atoi(literal.Value)
			}
		}
		if number == 0 {
			return true
		}
		ast.Inspect(call.Args[len(call.Args)-1], func(n ast.Node) bool {
			if selector, ok := n.(*ast.SelectorExpr); ok && s.fields[noun][number] == "" && ast.IsExported(selector.Sel.Name) {
				if _, receiver := selector.X.(*ast.Ident); receiver && selector.X.(*ast.Ident).Name == d.Recv.List[0].Names[0].Name {
					s.fields[noun][number] = selector.Sel.Name
				}
			}
			return true
		})
		return false
	})
}

var camel = regexp.MustCompile(`([a-z0-9])([A-Z])`)

func snake(name string) string { return strings.ToLower(camel.ReplaceAllString(name, "${1}_${2}")) }

// constant returns the name of a constant in the schema.
func constant(enum, name string) string {
	return strings.ToUpper(snake(enum)) + "_" + strings.ToUpper(snake(strings.TrimPrefix(name, strings.TrimSuffix(enum, "Kind"))))
}

// reservedFields has the numbers of deleted fields, which earlier releases send.
var reservedFields = map[string][]int32{"Welcome": {1000}}

// schema returns the schema as text and as a descriptor.
func schema(s *source) (string, *descriptorpb.FileDescriptorProto) {
	var out bytes.Buffer
	out.WriteString(schemaHead)
	file := &descriptorpb.FileDescriptorProto{Name: proto.String("session.proto"), Package: proto.String("holdfast.session.v1"), Syntax: proto.String("proto3")}
	seen := map[string]bool{}
	var found []codec.Noun
	var visit func(n codec.Noun)
	visit = func(n codec.Noun) {
		if seen[nameOf(n)] {
			return
		}
		seen[nameOf(n)] = true
		found = append(found, n)
		for _, f := range codec.Fields(n) {
			if f.Of != nil {
				visit(f.Of)
			}
		}
	}
	for _, n := range messages {
		visit(n)
	}
	enums := map[string]bool{}
	for _, n := range found {
		name := nameOf(n)
		m := &descriptorpb.DescriptorProto{Name: proto.String(name)}
		writeComment(&out, "", s.docs[name])
		fmt.Fprintf(&out, "message %s {\n", name)
		for _, f := range codec.Fields(n) {
			goName := s.fields[name][int(f.Number)]
			kind, repeated := f.Kind, ""
			if f.Of != nil {
				kind = nameOf(f.Of)
			}
			if f.Repeated {
				repeated = "repeated "
			}
			if s.enums[kind] != nil {
				enums[kind] = true
			}
			packed := ""
			if f.Repeated && kind == "uint64" {
				packed = " [packed = true]"
			}
			writeComment(&out, "  ", sentence(s.comments[name][goName]))
			fmt.Fprintf(&out, "  %s%s %s = %d%s;\n", repeated, kind, snake(goName), int(f.Number), packed)
			m.Field = append(m.Field, describe(f, goName, kind, s))
		}
		for _, number := range reservedFields[name] {
			fmt.Fprintf(&out, "  reserved %d;\n", number)
			m.ReservedRange = append(m.ReservedRange, &descriptorpb.DescriptorProto_ReservedRange{Start: new(number), End: new(number + 1)})
		}
		out.WriteString("}\n\n")
		file.MessageType = append(file.MessageType, m)
	}
	for _, name := range []string{"InvocationKind", "ChangeKind", "RequestKind", "QueryKind"} {
		e := &descriptorpb.EnumDescriptorProto{Name: proto.String(name), Value: []*descriptorpb.EnumValueDescriptorProto{
			{Name: proto.String(constant(name, "Unspecified")), Number: proto.Int32(0)}}}
		writeComment(&out, "", s.docs[name])
		fmt.Fprintf(&out, "enum %s {\n  %s = 0;\n", name, constant(name, "Unspecified"))
		for n, c := range s.enums[name] {
			writeComment(&out, "  ", sentence(s.comments[name][c]))
			fmt.Fprintf(&out, "  %s = %d;\n", constant(name, c), n+1)
			e.Value = append(e.Value, &descriptorpb.EnumValueDescriptorProto{Name: proto.String(constant(name, c)), Number: proto.Int32(int32(n + 1))})
		}
		out.WriteString("}\n\n")
		file.EnumType = append(file.EnumType, e)
	}
	return strings.TrimSuffix(out.String(), "\n"), file
}

func sentence(s string) string {
	if s == "" {
		return ""
	}
	return strings.ToUpper(s[:1]) + s[1:] + "."
}

func writeComment(out *bytes.Buffer, indent, text string) {
	for _, line := range strings.Split(text, "\n") {
		if line != "" {
			fmt.Fprintf(out, "%s// %s\n", indent, line)
		}
	}
}

var scalars = map[string]descriptorpb.FieldDescriptorProto_Type{
	"string": descriptorpb.FieldDescriptorProto_TYPE_STRING, "bytes": descriptorpb.FieldDescriptorProto_TYPE_BYTES,
	"bool": descriptorpb.FieldDescriptorProto_TYPE_BOOL, "uint32": descriptorpb.FieldDescriptorProto_TYPE_UINT32,
	"uint64": descriptorpb.FieldDescriptorProto_TYPE_UINT64, "sfixed64": descriptorpb.FieldDescriptorProto_TYPE_SFIXED64,
}

func describe(f codec.Field, goName, kind string, s *source) *descriptorpb.FieldDescriptorProto {
	d := &descriptorpb.FieldDescriptorProto{Name: proto.String(snake(goName)), Number: proto.Int32(int32(f.Number)), Label: descriptorpb.FieldDescriptorProto_LABEL_OPTIONAL.Enum()}
	if f.Repeated {
		d.Label = descriptorpb.FieldDescriptorProto_LABEL_REPEATED.Enum()
	}
	switch {
	case f.Of != nil:
		d.Type, d.TypeName = descriptorpb.FieldDescriptorProto_TYPE_MESSAGE.Enum(), proto.String(".holdfast.session.v1."+kind)
	case s.enums[kind] != nil:
		d.Type, d.TypeName = descriptorpb.FieldDescriptorProto_TYPE_ENUM.Enum(), proto.String(".holdfast.session.v1."+kind)
	default:
		scalar := scalars[kind]
		d.Type = &scalar
	}
	return d
}

func TestSchemaFileIsUpToDate(t *testing.T) {
	text, file := schema(readSource(t))
	if os.Getenv("HOLDFAST_UPDATE") != "" {
		if err := os.WriteFile(schemaPath, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	published, err := os.ReadFile(schemaPath)
	if err != nil {
		t.Fatal(err)
	}
	if string(published) != text {
		t.Errorf("%s differs from the code: run the test with HOLDFAST_UPDATE=1 to write it", schemaPath)
	}
	if _, err := protodesc.NewFile(file, nil); err != nil {
		t.Errorf("the schema is not valid: %v", err)
	}
}

// filled returns a noun after setting all its fields.
func filled(n codec.Noun) codec.Noun {
	remotetest.Fill(n)
	return n
}

func TestEncodingMatchesTheSchema(t *testing.T) {
	_, file := schema(readSource(t))
	described, err := protodesc.NewFile(file, nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, n := range messages {
		n := filled(n)
		ours := codec.Append(nil, n)
		m := dynamicpb.NewMessage(described.Messages().ByName(protoreflect.Name(nameOf(n))))
		if err := (proto.UnmarshalOptions{DiscardUnknown: false}).Unmarshal(ours, m); err != nil {
			t.Errorf("%s: %v", nameOf(n), err)
			continue
		}
		if len(m.GetUnknown()) > 0 {
			t.Errorf("%s has fields that the schema does not have", nameOf(n))
		}
		theirs, err := proto.MarshalOptions{Deterministic: true}.Marshal(m)
		if err != nil {
			t.Fatal(err)
		}
		if !bytes.Equal(ours, theirs) {
			t.Errorf("%s: got %x, want %x", nameOf(n), ours, theirs)
		}
	}
}

func TestMessagesSurviveEncoding(t *testing.T) {
	for _, n := range messages {
		n := filled(n)
		got := reflect.New(reflect.TypeOf(n).Elem()).Interface().(codec.Noun)
		if err := codec.Decode(nameOf(n), codec.Append(nil, n), got); err != nil || !reflect.DeepEqual(n, got) {
			t.Errorf("%s: got %+v and error %v, want %+v", nameOf(n), got, err, n)
		}
		empty := reflect.New(reflect.TypeOf(n).Elem()).Interface().(codec.Noun)
		if b := codec.Append(nil, empty); len(b) > 0 {
			t.Errorf("an empty %s has %d bytes, want 0", nameOf(n), len(b))
		}
	}
}

func FuzzDecode(f *testing.F) {
	for _, n := range messages {
		f.Add(codec.Append(nil, filled(n)))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		for _, n := range messages {
			decoded := reflect.New(reflect.TypeOf(n).Elem()).Interface().(codec.Noun)
			if codec.Decode("fuzzed", b, decoded) != nil {
				continue
			}
			again := reflect.New(reflect.TypeOf(n).Elem()).Interface().(codec.Noun)
			if err := codec.Decode("again", codec.Append(nil, decoded), again); err != nil {
				t.Fatalf("decode %s again: %v", nameOf(n), err)
			}
			if !bytes.Equal(codec.Append(nil, decoded), codec.Append(nil, again)) {
				t.Fatalf("%s changes when it is encoded again", nameOf(n))
			}
		}
	})
}

const schemaHead = `// The session between a server and a program in another process.
//
// A connection starts with the request GET /v1/session over HTTP/1.1 and the header
// "Upgrade: holdfast-session/1". The server responds with 101. From then on, both sides
// send frames: four bytes with the length (big-endian, of the rest of the frame), one
// byte with the type, and one of these messages in the protobuf wire format.
//
//	type  message     sender
//	1     Hello       program: begins or resumes a session
//	2     Welcome     server: answers Hello
//	3     Request     program
//	4     Answer      server: answers a Request
//	5     Assignment  server: assigns an attempt
//	6     Completion  program: reports the end of an attempt
//	7     Attempt     server: the attempt is superseded
//	8     Credit      both: the other side may send more bytes
//	9     Ping        both: keeps the lease
//	10    Goodbye     both: ends the session
//	11    Inactive    program: has deactivated an actor
//	12    Taken       server: completions are durable
//	13                reserved
//	14    View        node: the nodes of the cluster, or its own log groups, have changed
//	15    Report      program: accepts a node as the owner of a log group
//	16    Claim       node: actors of the program may have run elsewhere; it must end
//	17    Attempt     node: asks to try a suspect; program: the node may assign it now
//	18    none        program: actors may move to and from it, until its next Hello; only after Welcome.balances
//	19    Eviction    server: asks to deactivate an actor; only after frame 18 or Hello.discards
//	20-23             reserved: between a server and the workers of its own application
//
// Rules:
//
//  1. Frames of the types 3, 5 and 6 need credit. A side may send them while its credit
//     is above zero; each costs its length. The credit starts with Welcome.window.
//  2. Each side sends a frame at least three times in Welcome.lease. After a lease
//     without a frame the session of the program has ended, and other processes attempt
//     its invocations. A program that learns this must end its application.
//  3. A program sends the next request of a lane, with a higher number, after the answer
//     to the one before. After the connection broke it sends requests without an answer
//     again, with the same lane and number. They are the same requests.
//  4. The server may send an Assignment again after the connection broke. The program
//     continues the attempt, or sends its Completion again.
//  5. Fields are written in the order of their numbers. Fields with the zero value are
//     not written. Fields below 1000 are critical: a reader that does not know one must
//     stop.
//  6. A connection starts with a Hello, within ten seconds. A frame with a Hello has at
//     most 64 KiB. Longer lists continue in further frames: see Hello.more.
//
// Rules for a cluster, whose nodes set Welcome.view:
//
//  7. A program connects to each address in View.nodes, with the same Hello.session. It
//     tries all of them before its first Report. Nodes ignore Hello.live and Hello.actors.
//  8. The owner of a log group is the node whose claim has the highest epoch that the
//     program has seen. For each new epoch, and on each new connection to the owner, the
//     program sends a Report, and then its unanswered requests with tokens of the group.
//  9. A program ignores frames of the types 5, 7, 16, 17 and 19 from other nodes than the
//     owner, and sends all frames with a token to the owner. Other nodes ignore them.
// 10. Any node takes a request without a token. Lanes are the same at all nodes.
// 11. A program answers a frame of type 17 when the attempt of its last such answer has
//     ended, or after ten seconds.
//
// A test generates this file from internal/msg/remote and compares the two.
syntax = "proto3";

package holdfast.session.v1;

`
