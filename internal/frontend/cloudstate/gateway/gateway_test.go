package gateway

import (
	"errors"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/encoding/gzip"
	health "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	reflection "google.golang.org/grpc/reflection/grpc_reflection_v1"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/transcode"
)

var text = wrapperspb.String

func TestRequestsOverHTTPGetExactAnswers(t *testing.T) {
	const a = `{"itemId":"a","counts":[]}`
	r := newRig(t)
	for _, c := range []struct{ request, header, want string }{ // "…" ends a prefix
		{`POST /shop.Shop/One {}`, "", `200 {"itemId":"","counts":[]}`},
		{`GET /items/a%2F%3Cb%3E?counts=1&counts=2&new=true&part.itemId=a`, "", `200 {"itemId":"a/<b>","new":true,"counts":["1","2"],"part":` + a + `}`},
		{`GET /items/a:counts?counts=7`, "", `200 ["7"]`},
		{`GET /items/a:counts`, "", `200 []`},
		{`PUT /items/b {"item_id": "a"}`, "", `200 {"itemId":"b","counts":[],"part":` + a + `}`},
		{`POST /items/a?item_id=c {"itemId": "b"}`, "", `200 ` + a},
		{`DELETE /x/a/b/c/d`, "", `200 {"itemId":"a/b","counts":[],"part":{"itemId":"c/d","counts":[]}}`},
		{`PATCH /part`, "", `200 {"itemId":"","counts":[]}`},
		{`POST /shop.Shop/Raw {"itemId": "text/csv", "data": "YSxi"}`, "", `200 a,b`},
		{`GET /items/fail`, "", "500 " + failure},
		{`POST /shop.Shop/Many ` + a + a, "", "200 " + a + "\n" + a + "\n"},
		{`POST /shop.Shop/Many ` + a + `{"itemId":"fail"}`, "", "200 " + a + "\n(broken)"},
		{`POST /shop.Shop/Many ` + a + `{"itemId":"fail"}`, "Accept: text/event-stream", "200 data:" + a + "\n\nevent:error\ndata:\"100% + ü\\n\"\n\n"},
		{`POST /shop.Shop/Routed {}`, "", "404 no method has the route…"},
		{`GET /items/a/b`, "", "404 …"},
		{`GET /items/%ff`, "", "400 item_id in the path…"},
		{`GET /items/a?size=1`, "", `400 size in the query: shop.Item has no field "size"`},
		{`GET /items/a?counts=x`, "", "400 counts in the query…"},
		{`GET /items/a?counts.x=1`, "", "400 counts.x in the query…"},
		{`POST /items/a {"size": 1}`, "", "400 the body does not fit shop.Item…"},
		{`POST /items/a {}{}{`, "", "400 the body has several JSON values, want one"},
		{`POST /items/a {"\"": [` + strings.Repeat("{},", 250_000) + `{}]}`, "", "400 an input has more than 250000 objects…"},
		{`POST /items/a {"size": "` + strings.Repeat("{", 250_000) + `"}`, "", "400 the body does not fit shop.Item…"},
		{`POST /items/a {`, "", "400 the body is not JSON…"},
		{`POST /items/a {}`, "Content-Type: text/plain", "400 the content type…"},
		{`GET /items/a`, "Origin: https://other.example", "403 …"},
		{`GET /items/a`, "Origin: https://shop.example", "200 " + a},
		{`GET /items/a`, "K-Network-Probe: queue", "200 queue"},
		{"POST /shop.Shop/One \x00\x00\x00\x00\x01a", "Content-Type: application/grpc-web+proto", "200 \x00\x00\x00\x00\x01a\x80\x00\x00\x00\x1egrpc-status:0\r\ngrpc-message:\r\n"},
		{"POST /shop.Shop/Many AAAAAAA=AAAAAAFh", "Content-Type: application/grpc-web-text", "200 AAAAAAA=AAAAAAFhgAAAAB5ncnBjLXN0YXR1czowDQpncnBjLW1lc3NhZ2U6DQo="},
		{"POST /shop.Shop/One \x00\x00\x00\x00\x02a", "Content-Type: application/grpc-web", "200 \x80\x00\x00\x00\x4fgrpc-status:3…"},
		{"POST /shop.Shop/One {}", "Content-Type: application/grpc+json", "415 …"},
	} {
		got, _ := r.ask(t, c.request, c.header)
		if prefix, cut := strings.CutSuffix(c.want, "…"); got != c.want && (!cut || !strings.HasPrefix(got, prefix)) {
			t.Errorf("%q: got %q, want %q", c.request, got, c.want)
		}
	}
	got, h := r.ask(t, "OPTIONS /items/a", "Origin: https://shop.example", "Access-Control-Request-Method: PUT")
	if got != "204 " || h.Get("Access-Control-Allow-Origin") != "https://shop.example" || h.Get("Access-Control-Allow-Methods") != "PUT" {
		t.Errorf("preflight: got %q and %v", got, h)
	}
}

func TestInvalidRoutesAreReportedAndTheOthersDocumented(t *testing.T) {
	if _, err := transcode.New(shopSpec(t, "Shop")); err == nil || strings.Count(err.Error(), `shop.Shop.Routed: route "/wrong/`) != 3 {
		t.Errorf("got %v, want three invalid routes", err)
	}
	got, _ := newRig(t).ask(t, "GET /openapi.json")
	for _, want := range []string{`"/items/{item_id}":{"get":`, `"part":{"$ref":"#/components/schemas/shop.Item"}`,
		`{"in":"query","name":"counts","schema":{"items":{"format":"int64","type":"string"},"type":"array"}}`} {
		if !strings.Contains(got, want) || strings.Contains(got, "wrong") {
			t.Errorf("got %s, want %s and no invalid route", got, want)
		}
	}
}

func TestUnaryCallsOfGRPCPassWithTheirMetadata(t *testing.T) {
	r, large := newRig(t), strings.Repeat("x", messageBytesMax)
	for _, compressor := range []string{"", gzip.Name} {
		ctx, reply, header := metadata.AppendToOutgoingContext(t.Context(), "trace-bin", "\xff\x00", "cookie", "secret"), text(""), metadata.MD{}
		call := func(method, input string) error {
			return r.client.Invoke(ctx, "/shop.Shop/"+method, text(input), reply, grpc.UseCompressor(compressor), grpc.Header(&header))
		}
		if must(t, call("One", "a")); reply.Value != "a" || strings.Join(header["trace-bin"], "") != "\xff\x00" || header["cookie"] != nil {
			t.Errorf("got %q and %q", reply.Value, header)
		}
		if got := status.Convert(call("One", "fail")); got.Code() != codes.Unknown || got.Message() != failure {
			t.Errorf("got %v, want the failure", got)
		}
		wantCode(t, call("None", ""), codes.Unimplemented)
		wantCode(t, call("One", large), codes.ResourceExhausted)
	}
}

func TestLongFailureAndMetadataFitTheHeadersOfClients(t *testing.T) {
	client, err := grpc.NewClient(newRig(t).client.Target(), grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithNoProxy(), grpc.WithMaxHeaderListSize(8<<10))
	must(t, err)
	defer client.Close()
	got := status.Convert(client.Invoke(t.Context(), "/shop.Shop/One", text("lengthy"), text("")))
	if got.Code() != codes.Unknown || !strings.HasSuffix(got.Message(), "😀...") {
		t.Errorf("got %.200v, want the beginning of the failure", got)
	}
	ctx := metadata.AppendToOutgoingContext(t.Context(), "echoed", strings.Repeat("x", 20<<10))
	got = status.Convert(client.Invoke(ctx, "/shop.Shop/One", text("a"), text("")))
	if got.Code() != codes.Internal || !strings.Contains(got.Message(), "the command has run") {
		t.Errorf("got %.200v, want an error of this call alone", got)
	}
}

func TestShutdownEndsReflection(t *testing.T) {
	r := newRig(t)
	s := r.stream(t, "/"+reflectionV1+"/ServerReflectionInfo")
	request, response := &reflection.ServerReflectionRequest{MessageRequest: &reflection.ServerReflectionRequest_ListServices{}}, &reflection.ServerReflectionResponse{}
	must(t, errors.Join(s.SendMsg(request), s.RecvMsg(response)))
	go r.Shutdown(t.Context())
	wantCode(t, s.RecvMsg(response), codes.Unavailable)
}

func wantCode(t *testing.T, err error, want codes.Code) {
	if t.Helper(); status.Code(err) != want {
		t.Errorf("got %v, want %v", err, want)
	}
}

func TestStreamIsAnsweredWhileItIsOpen(t *testing.T) {
	s, reply := newRig(t).stream(t, "/shop.Shop/Many"), text("")
	for _, want := range []string{"a", "b"} {
		if must(t, errors.Join(s.SendMsg(text(want)), s.RecvMsg(reply))); reply.Value != want {
			t.Errorf("got %q, want %q", reply.Value, want)
		}
	}
	if err := errors.Join(s.CloseSend(), s.RecvMsg(reply)); !errors.Is(err, io.EOF) {
		t.Errorf("got %v, want the end", err)
	}
}

func TestStreamThatIsNotReadStopsOnlyItsClient(t *testing.T) {
	r := newRig(t)
	s := r.stream(t, "/shop.Shop/Many")
	must(t, s.SendMsg(text("wait")))
	<-r.waiting
	var sent atomic.Int64
	go func() {
		for s.SendMsg(text(strings.Repeat("x", 1<<20))) == nil && sent.Add(1) < 100 {
		}
	}()
	for range 200 {
		must(t, r.client.Invoke(t.Context(), "/shop.Shop/One", text("a"), text("")))
	}
	if sent.Load() > 2 {
		t.Errorf("the port has taken %d MiB, want at most 2", sent.Load())
	}
}

func TestShutdownEndsStreamsAndFinishesOtherCalls(t *testing.T) {
	r, unary := newRig(t), make(chan error)
	s := r.stream(t, "/shop.Shop/Many")
	go func() { unary <- r.client.Invoke(t.Context(), "/shop.Shop/One", text("wait"), text("")) }()
	<-r.waiting
	must(t, s.SendMsg(text("wait")))
	<-r.waiting
	go r.Shutdown(t.Context())
	wantCode(t, s.RecvMsg(text("")), codes.Unavailable)
	close(r.release)
	must(t, <-unary)
}

func TestCallsUseTheLatestDiscovery(t *testing.T) {
	r := newUndiscovered(t)
	if got, _ := r.ask(t, "POST /shop.Shop/One", "Content-Type: "+typeWeb, "Grpc-Timeout: 1m"); !strings.Contains(got, "grpc-status:4") {
		t.Errorf("got %q, want a call that waits until its deadline", got)
	}
	first := shopSpec(t, "Shop")
	time.AfterFunc(10*time.Millisecond, func() { r.SetSpec(first) })
	must(t, r.client.Invoke(t.Context(), "/shop.Shop/One", text(""), text("")))
	r.SetSpec(shopSpec(t, "Store"))
	must(t, r.client.Invoke(t.Context(), "/shop.Store/One", text(""), text("")))
	wantCode(t, r.client.Invoke(t.Context(), "/shop.Shop/One", text(""), text("")), codes.Unimplemented)
}

func TestHealthFollowsTheBackend(t *testing.T) {
	r := newRig(t)
	client := health.NewHealthClient(r.client)
	_, err := client.Check(t.Context(), &health.HealthCheckRequest{Service: "other"})
	wantCode(t, err, codes.NotFound)
	watch, err := client.Watch(t.Context(), &health.HealthCheckRequest{Service: "shop.Shop"})
	must(t, err)
	for _, want := range []string{"SERVING 200 ok\n200 ok\n", "NOT_SERVING 503 away\n200 running, but not ready: away\n"} {
		now, err := watch.Recv()
		must(t, err)
		ready, _ := r.ask(t, "GET /readyz")
		alive, _ := r.ask(t, "GET /healthz")
		if got := now.Status.String() + " " + ready + alive; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
		r.away.Store(true)
	}
	if got, _ := r.ask(t, "HEAD /readyz"); got != "503 " {
		t.Errorf("HEAD: got %q, want the status of GET", got)
	}
}

func TestReflectionDescribesTheUserFunction(t *testing.T) {
	r := newRig(t)
	for _, service := range []string{reflectionV1, reflectionV1Alpha} {
		s := r.stream(t, "/"+service+"/ServerReflectionInfo")
		for question, want := range map[string]string{
			`list_services: ""`:                                              service,
			`file_containing_symbol: "shop.Shop.One"`:                        "CustomHttpPattern", // of an import of an import
			`file_containing_symbol: "` + service + `"`:                      "ServerReflectionInfo",
			`file_containing_symbol: "none"`:                                 "file_descriptor_response:{}",
			`file_by_filename: "shop.proto"`:                                 "item_id",
			`all_extension_numbers_of_type: "google.protobuf.MethodOptions"`: "72295728",
			`file_containing_extension {containing_type: "google.protobuf.MethodOptions" extension_number: 72295728}`: "annotations.proto",
		} {
			request, response := &reflection.ServerReflectionRequest{}, &reflection.ServerReflectionResponse{}
			must(t, errors.Join(prototext.Unmarshal([]byte(question), request), s.SendMsg(request), s.RecvMsg(response)))
			if !strings.Contains(response.String(), want) {
				t.Errorf("%s: got %.300s, want %s", question, response, want)
			}
		}
	}
}

func TestCallsWakeTheFunctionBeforeTheirMethodIsChosen(t *testing.T) {
	r, store := newRig(t), shopSpec(t, "Store")
	var wakes atomic.Int64
	r.wake.Store(new(func() error {
		if wakes.Add(1) > 2 {
			return status.Error(codes.Unavailable, "it cannot start")
		}
		r.SetSpec(store)
		return nil
	}))
	for _, probe := range []string{"GET /readyz", "GET /healthz", "GET /metrics"} {
		r.ask(t, probe)
	}
	must(t, r.client.Invoke(t.Context(), "/shop.Store/One", text(""), text("")))
	for _, want := range []string{"200 ", "503 "} {
		if got, _ := r.ask(t, "GET /items/a"); !strings.HasPrefix(got, want) {
			t.Errorf("got %q, want %s", got, want)
		}
	}
}
