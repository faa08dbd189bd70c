//go:build generate

// Generate writes the Go code of the schemas in proto/cloudstate, proto/testkit and examples/cloudstate-cart:
//
//	go run -C proto/generate main.go
//
// It needs only Go. It is a module of its own, which pins the versions of the compiler and
// its plugins, so the output is the same everywhere.
package main

import (
	"bytes"
	"context"
	"fmt"
	"io/fs"
	"log"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/bufbuild/protocompile"
	_ "google.golang.org/genproto/googleapis/api/annotations" // registers google/api/*.proto
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/pluginpb"
)

const (
	root   = "../.."
	module = "github.com/holdfast-io/holdfast"
)

// job is one run of a plugin.
type job struct {
	plugin    string
	directory string // of the schemas, from the root
	pattern   string // of their names in the directory
	options   string // of the plugin, each after a comma
}

var jobs = []job{
	{"protoc-gen-go", "proto", "cloudstate/*.proto", ""},
	{"protoc-gen-go-grpc", "proto", "cloudstate/*.proto", ""},
	{"protoc-gen-go", "proto", "cloudstate/tck/*.proto", ""},
	{"protoc-gen-go", "proto", "testkit/*.proto", ""},
	{"protoc-gen-go", "examples/cloudstate-cart", "cart.proto", ",Mcloudstate/entity_key.proto=github.com/cloudstateio/go-support/cloudstate"},
}

func main() {
	for _, j := range jobs {
		if err := j.run(); err != nil {
			log.Fatalf("run %s on %s: %v", j.plugin, j.pattern, err)
		}
	}
}

func (j job) run() error {
	directory := filepath.Join(root, j.directory)
	names, err := fs.Glob(os.DirFS(directory), j.pattern)
	if err != nil {
		return err
	}
	files, err := compile(directory, names)
	if err != nil {
		return err
	}
	response, err := call(j.plugin, &pluginpb.CodeGeneratorRequest{FileToGenerate: names, ProtoFile: files, Parameter: new("module=" + module + j.options)})
	if err != nil {
		return err
	}
	for _, file := range response.File {
		if err := os.WriteFile(filepath.Join(root, file.GetName()), []byte(file.GetContent()), 0o644); err != nil {
			return err
		}
	}
	return nil
}

// compile returns the descriptors of schemas, each after those that it imports.
func compile(directory string, names []string) (sorted []*descriptorpb.FileDescriptorProto, err error) {
	compiler := protocompile.Compiler{
		SourceInfoMode: protocompile.SourceInfoStandard,
		Resolver: protocompile.CompositeResolver{
			&protocompile.SourceResolver{ImportPaths: []string{directory, filepath.Join(root, "proto")}},
			protocompile.ResolverFunc(func(name string) (protocompile.SearchResult, error) {
				file, err := protoregistry.GlobalFiles.FindFileByPath(name)
				return protocompile.SearchResult{Desc: file}, err
			}),
		},
	}
	files, err := compiler.Compile(context.Background(), names...)
	if err != nil {
		return nil, err
	}
	seen := map[string]bool{}
	var add func(protoreflect.FileDescriptor)
	add = func(file protoreflect.FileDescriptor) {
		if seen[file.Path()] {
			return
		}
		seen[file.Path()] = true
		for i := range file.Imports().Len() {
			add(file.Imports().Get(i).FileDescriptor)
		}
		sorted = append(sorted, protodesc.ToFileDescriptorProto(file))
	}
	for _, file := range files {
		add(file)
	}
	return sorted, nil
}

// call runs a plugin.
func call(plugin string, request *pluginpb.CodeGeneratorRequest) (*pluginpb.CodeGeneratorResponse, error) {
	input, err := proto.MarshalOptions{Deterministic: true}.Marshal(request)
	if err != nil {
		return nil, err
	}
	command := exec.Command("go", "tool", plugin)
	command.Stdin, command.Stderr = bytes.NewReader(input), os.Stderr
	output, err := command.Output()
	if err != nil {
		return nil, err
	}
	response := &pluginpb.CodeGeneratorResponse{}
	if err := proto.Unmarshal(output, response); err != nil {
		return nil, err
	}
	if response.Error != nil {
		return nil, fmt.Errorf("the plugin failed: %s", response.GetError())
	}
	return response, nil
}
