//go:build integration

package nats

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strconv"
	"sync"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/frames"
	"github.com/holdfast-io/holdfast/server"
)

const cartManifest = `{"protocolMode":"REQUEST_RESPONSE","minProtocolVersion":7,"maxProtocolVersion":7,
	"services":[{"name":"Cart","ty":"VIRTUAL_OBJECT","handlers":[{"name":"add","input":{"contentType":"application/json"}}]}]}`

// carts is a service that notes the input of each attempt, by its key.
type carts struct {
	mutex  sync.Mutex
	inputs map[string][]string
}

func (c *carts) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.Method == http.MethodGet {
		_, _ = io.WriteString(w, cartManifest)
		return
	}
	body, _ := io.ReadAll(r.Body)
	replay, _ := frames.Split(body)
	c.mutex.Lock()
	defer c.mutex.Unlock()
	key := string(fieldOf(replay[0].Body, 6))
	c.inputs[key] = append(c.inputs[key], string(fieldOf(fieldOf(replay[1].Body, 14), 1)))
	var m frames.Message
	w.Header().Set("Content-Type", r.Header.Get("Content-Type"))
	_, _ = w.Write(frames.Append(nil, frames.Frame{Type: frames.TypeOutput, Body: m.Bytes(14, m.Text(1, "null"))}, frames.Frame{Type: frames.TypeEnd}))
}

func fieldOf(body []byte, number msg.FieldNumber) []byte {
	for d := msg.NewDecoder("frame", body); d.Next(); {
		if d.Field() == number {
			return d.View()
		}
	}
	return nil
}

func TestSourceFeedsAHandlerInTheOrderOfEachSubject(t *testing.T) {
	x, c := newTrial(t, jetstream.StreamConfig{}, ""), &carts{inputs: map[string][]string{}}
	service := httptest.NewServer(c)
	t.Cleanup(service.Close)
	await := x.serve(func(config *server.Config) {
		config.Services.Listen, config.AllowedURLs = server.ListenOff, []string{service.URL}
	})
	await(`POST /deployments {"use_http_11":true,"uri":"`+service.URL+`"}`, "Cart")
	await(`PATCH queues/service:Cart {"concurrency":2,"backlog":1}`, "")
	want := map[string][]string{}
	for n := range 60 {
		if n == 30 {
			await(`PUT sources/in {"from":"main/s","to":"service/Cart/add"}`, "")
		}
		subject, value := fmt.Sprint("s.", n%6), strconv.Itoa(n)
		_, err := x.js.Publish(x.ctx, subject, []byte(value))
		check(t, err)
		want[subject] = append(want[subject], value)
	}
	await("GET sources/in", `"taken":60`)
	c.mutex.Lock()
	defer c.mutex.Unlock()
	if !reflect.DeepEqual(c.inputs, want) {
		t.Errorf("got the inputs %v, want %v", c.inputs, want)
	}
}
