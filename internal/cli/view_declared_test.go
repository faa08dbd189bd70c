//go:build integration

package cli

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/host/embedded"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/model"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/proxy"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/wire"
	"github.com/holdfast-io/holdfast/internal/store/transfer"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// Goal: the example in Cloudstate's guide works as it is written, and its views outlive their server. Method: the
// commands of the page against a whole server with a proxy, whose user function stores the input of each command.

const chatFile = `name: "chat.proto" package: "chat" syntax: "proto3" dependency: "cloudstate/entity_key.proto"
	message_type {name: "Room"
		field {name: "title" number: 1 type: TYPE_STRING} field {name: "members" number: 2 type_name: ".chat.Member" label: LABEL_REPEATED}
		field {name: "id" number: 3 type: TYPE_STRING options {[cloudstate.entity_key]: true}}}
	message_type {name: "Member" field {name: "user" number: 1 type: TYPE_STRING} field {name: "joined_at" number: 2 type: TYPE_INT64}}
	message_type {name: "Joined" field {name: "user" number: 1 type: TYPE_STRING} field {name: "room" number: 2 type: TYPE_STRING options {[cloudstate.entity_key]: true}}}
	service {name: "Rooms" method {name: "Store" input_type: ".chat.Room" output_type: ".chat.Room"}}
	service {name: "Seating" method {name: "Store" input_type: ".chat.Joined" output_type: ".chat.Joined"}}`

type chatDiscovery struct {
	wire.UnimplementedEntityDiscoveryServer
	file *descriptorpb.FileDescriptorProto
}

func (d chatDiscovery) Discover(context.Context, *wire.ProxyInfo) (*wire.EntitySpec, error) {
	files := []*descriptorpb.FileDescriptorProto{d.file, protodesc.ToFileDescriptorProto(wire.E_EntityKey.TypeDescriptor().ParentFile())}
	return &wire.EntitySpec{ServiceInfo: &wire.ServiceInfo{ProtocolMinorVersion: 2}, Proto: model.Pack(&descriptorpb.FileDescriptorSet{File: files}).Value, Entities: []*wire.Entity{
		{EntityType: wire.ValueEntity_ServiceDesc.ServiceName, ServiceName: "chat.Rooms", PersistenceId: "room"},
		{EntityType: wire.EventSourced_ServiceDesc.ServiceName, ServiceName: "chat.Seating", PersistenceId: "seating"},
	}}, nil
}

func echoed(c *wire.Command) *wire.ClientAction {
	return &wire.ClientAction{Action: &wire.ClientAction_Reply{Reply: &wire.Reply{Payload: c.Payload}}}
}

type chatRooms struct {
	wire.UnimplementedValueEntityServer
}

func (chatRooms) Handle(s wire.ValueEntity_HandleServer) error {
	for in, err := s.Recv(); err == nil; in, err = s.Recv() {
		if c := in.GetCommand(); c != nil {
			update := &wire.ValueEntityAction{Action: &wire.ValueEntityAction_Update{Update: &wire.ValueEntityUpdate{Value: c.Payload}}}
			s.Send(&wire.ValueEntityStreamOut{Message: &wire.ValueEntityStreamOut_Reply{Reply: &wire.ValueEntityReply{CommandId: c.Id, ClientAction: echoed(c), StateAction: update}}})
		}
	}
	return nil
}

type chatSeating struct {
	wire.UnimplementedEventSourcedServer
}

func (chatSeating) Handle(s wire.EventSourced_HandleServer) error {
	for in, err := s.Recv(); err == nil; in, err = s.Recv() {
		if c := in.GetCommand(); c != nil {
			reply := &wire.EventSourcedReply{CommandId: c.Id, ClientAction: echoed(c)}
			reply.Events = append(reply.Events, c.Payload)
			s.Send(&wire.EventSourcedStreamOut{Message: &wire.EventSourcedStreamOut_Reply{Reply: reply}})
		}
	}
	return nil
}

// chat is a server with a proxy.
type chat struct {
	*connected
	proxy *proxy.Proxy
	stop  func()
}

func serveChat(t *testing.T, config server.Config) *chat {
	type user struct{ Rooms []string }
	joined := holdfast.NewUpdate[struct{ User string }, int](holdfast.NewEntity[user]("user"), "joined")
	config.App = holdfast.NewApp("users", joined.Handle(func(ctx *holdfast.UpdateContext[user], _ struct{ User string }) (int, error) {
		ctx.State.Rooms = append(ctx.State.Rooms, ctx.Header("ce-subject"))
		return 0, nil
	}))
	config.Frontends, config.Listen, config.Logger = []server.Frontend{server.Cloudstate(server.CloudstateConfig{})}, "127.0.0.1:0", slog.New(slog.DiscardHandler)
	s, err := server.New(config)
	file := new(descriptorpb.FileDescriptorProto)
	if err = errors.Join(err, prototext.Unmarshal([]byte(chatFile), file)); err != nil {
		t.Fatal(err)
	}
	stop := livetest.Serve(t, s)
	ctx, cancel := context.WithCancel(t.Context())
	function, listener, running := grpc.NewServer(), livetest.Listen(t), new(sync.WaitGroup)
	c := &chat{connected: &connected{T: t}, stop: func() {
		cancel()
		function.Stop()
		_ = stop()
		running.Wait()
	}}
	t.Cleanup(c.stop)
	wire.RegisterEntityDiscoveryServer(function, chatDiscovery{file: file})
	wire.RegisterValueEntityServer(function, chatRooms{})
	wire.RegisterEventSourcedServer(function, chatSeating{})
	c.address, c.proxy = s.Addr(), proxy.New(proxy.Config{App: "chat", Server: s.Addr(), UserFunction: listener.Addr().String(), Logger: config.Logger})
	running.Go(func() { function.Serve(listener) })
	running.Go(func() { c.proxy.Run(ctx) })
	livetest.Eventually(t, "the proxy is ready", func() bool { return c.proxy.Ready() == nil })
	return c
}

// store makes a command of the user function. Its input is in protobuf's text format.
func (c *chat) store(service, text string) {
	c.Helper()
	method := c.proxy.Spec().Method("chat."+service, "Store")
	input := dynamicpb.NewMessage(method.Descriptor.Input())
	invalid := prototext.Unmarshal([]byte(text), input)
	encoded, _ := proto.Marshal(input)
	if err := errors.Join(invalid, c.proxy.Serve(c.Context(), &proxy.Call{Method: method, Input: encoded, Send: func(*cloudstate.Message) error { return nil }})); err != nil {
		c.Fatal(err)
	}
}

// followGuide runs the commands of the guide, and compares the output that it shows.
func (c *chat) followGuide() {
	page, err := os.ReadFile("../../docs/cloudstate/views.md")
	commands := regexp.MustCompile("(?m)^\\$ holdfast (.*)\n((?:[^$`].*\n)*)").FindAllStringSubmatch(string(page), -1)
	if len(commands) == 0 {
		c.Fatal("the guide has no commands:", err)
	}
	for _, m := range commands {
		got := runAt(c.T, c.address, "", strings.Fields(m[1])...)
		if got.code != 0 || m[2] != "" && !slices.Equal(strings.Fields(got.stdout), strings.Fields(m[2])) {
			c.Fatalf("%s: got %+v, want\n%s", m[1], got, m[2])
		}
	}
}

func repartitioned(t *testing.T, from string, partitions int) (to string) {
	to = t.TempDir()
	source, badSource := embedded.OpenSite(embedded.Config{Dir: from})
	target, badTarget := embedded.OpenSite(embedded.Config{Dir: to})
	if err := errors.Join(badSource, badTarget); err != nil {
		t.Fatal(err)
	}
	_, err := transfer.Run(t.Context(), transfer.Config{Source: source, Target: target, Partitions: partitions, Groups: 1})
	if err = errors.Join(err, source.Close(), target.Close()); err != nil {
		t.Fatal(err)
	}
	return to
}

func TestViewsAndProjectionOfCloudstatesGuideSurviveTheirServer(t *testing.T) {
	t.Parallel()
	data, archive, restored := t.TempDir(), t.TempDir(), t.TempDir()
	c := serveChat(t, server.Config{DataDir: data, Partitions: 2})
	c.store("Rooms", `id: "tea" title: "Tea" members {user: "bob" joined_at: 20} members {user: "ada" joined_at: 10}`)
	c.store("Rooms", `id: "chess" title: "Chess" members {user: "ada" joined_at: 30}`)
	c.store("Seating", `room: "tea" user: "ada"`)
	c.await("view set titles --of cloudstate-value --group state.title --order state.title --wait", `failed +2\n(?s:.*)chat/room/chess .* state.title is "Chess": want a number`)
	c.followGuide()
	c.store("Rooms", `id: "tea" title: "Green" members {user: "ada" joined_at: 40}`)
	c.expect("view find rooms-of bob --count", `^0\n`)
	c.expect("view show rooms-of --json", `"declaration":\{"of":"cloudstate-value",[^{]*\]\}`)
	c.await("get user ada", `\[\s*"tea"\s*\]`)
	c.expect("source show seats", `type +Joined\n`)

	c.expect("view set x --of cloudstate-value --group state.members.usr", "chat.Room lacks state.members.usr")
	c.expect("view set x --of cloudstate-value --app chta --group id", "no descriptors")
	c.expect("view set x --of kar-actor --group id", "does not serve")
	c.expect("view set x --of cloudstate-eventsourced --group id", "holdfast source set")
	c.expect("view set x --of kar-actor", "--group is missing")
	c.expect("view delete x", "there is no view")
	c.expect("source set x --from events/chat --to topic/x", "want events/APP/PERSISTENCE-ID")
	c.expect("source set x --from events/chat/seating --to topic/x --start newest", "all events")
	c.expect("source set seats --from events/chat/other --to topic/x", "delete it first")
	c.request(http.MethodPut, "/v1/views/x", `{"of":"kar-actor","gruop":"id"}`, `^400 .*gruop`)
	c.request(http.MethodPost, "/v1/views/x", "", `^405`)
	c.expect("view set titles --of cloudstate-value --group state.other --unchecked --wait", `failed +0`)
	c.expect("view delete titles --json", `"deleted":true`)
	c.expect("backup --to "+archive, "verified")
	c.expect("restore --activate --from "+archive+" --data "+restored, "restored|has everything")

	for _, next := range []func() string{func() string { return restored }, func() string { return data }, func() string { return repartitioned(t, data, 3) }} {
		c.stop()
		c = serveChat(t, server.Config{DataDir: next()})
		c.await("view list", `^VIEW.*\nrooms-of .* ready\nusers-in .* ready\n$`)
		c.expect("view find rooms-of ada --reverse", `^ORDER.*\n40 .*Green.*\n30 .*Chess.*\n$`)
		c.expect("view count rooms-of ada --sum", `sum +70\n`)
	}
	c.store("Rooms", `id: "go" members {user: "ada"}`)
	c.expect("view find rooms-of ada --count", `^3\n`)
	c.store("Seating", `room: "tea" user: "bob"`)
	c.await("get user bob", `\[\s*"tea"\s*\]`)
	c.expect("get user ada", `\[\s*"tea"\s*\]`)
}

func TestSourceOfALogFillsATopicAgainAfterASeek(t *testing.T) {
	fulltest.Slow(t, "waits for the server to find a source")
	t.Parallel()
	c := serveChat(t, server.Config{DataDir: t.TempDir(), Partitions: 2})
	for _, event := range []string{`room: "tea" user: "ada"`, `room: "tea" user: "bob"`, `room: "go" user: "ada"`} {
		c.store("Seating", event)
	}
	c.await("view set ids --of cloudstate-value --group id", "ids") // the descriptors are stored
	c.expect("source set all --from events/chat/seating --to topic/seats", "all")
	c.await("source show all", `lag +0\nopen +0\ntaken +3\n`)
	c.request(http.MethodGet, "/v1/topics/seats/events", "", `"tea/1".*"tea/2"`)
	c.request(http.MethodGet, "/v1/topics/seats/events", "", `"chat.Joined".*"user":"bob"|"user":"bob".*"chat.Joined"`)
	c.expect("source seek all --to newest", "seek all to oldest")
	c.expect("source seek all --to oldest", "")
	c.await("source show all", `lag +0\nopen +0\ntaken +6\n`)
}
