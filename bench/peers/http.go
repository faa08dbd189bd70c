//go:build linux

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"time"
)

// newHTTPClient returns a client that keeps a connection for each caller, and for the requests of a rush.
func newHTTPClient() *http.Client {
	return &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: callersMax}}
}

func post[Out any](ctx context.Context, c *http.Client, url string, in any) (out Out, err error) {
	body, err := json.Marshal(in)
	if err != nil {
		return out, err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(body))
	if err != nil {
		return out, err
	}
	request.Header.Set("Content-Type", "application/json")
	if deadline, ok := ctx.Deadline(); ok {
		request.Header.Set("Request-Timeout", fmt.Sprintf("%dns", max(1, time.Until(deadline))))
	}
	response, err := c.Do(request)
	if err != nil {
		return out, err
	}
	defer response.Body.Close()
	if body, err = io.ReadAll(response.Body); err != nil {
		return out, err
	}
	if response.StatusCode/100 != 2 {
		return out, fmt.Errorf("POST %s: %s: %s", url, response.Status, body)
	}
	err = json.Unmarshal(body, &out)
	return out, err
}

// handle serves POST /NAME/KEY, with JSON as input and output, for the systems that have no interface of their own.
func handle[In, Out any](name string, do func(key string, in In) (Out, error)) {
	http.HandleFunc("POST /"+name+"/{key}", func(w http.ResponseWriter, r *http.Request) {
		var in In
		var out Out
		err := json.NewDecoder(r.Body).Decode(&in)
		if err == nil {
			out, err = do(r.PathValue("key"), in)
		}
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(out) // the caller notices a missing answer
	})
}

// connectHandlers is the client of handle.
func connectHandlers(_ context.Context, s *site) (*connection, error) {
	c, base := newHTTPClient(), "http://"+s.addresses[0]
	return &connection{
		add: func(ctx context.Context, key string, n int64) (int64, error) {
			return post[int64](ctx, c, base+"/add/"+key, n)
		},
		workflow: func(ctx context.Context, id string, n int64) (int64, error) {
			return post[int64](ctx, c, base+"/five/"+id, n)
		},
		chain: func(ctx context.Context, name string) (int64, error) {
			return post[int64](ctx, c, base+"/chain/"+name, 0)
		},
		orders: postOrders(c, base),
		close:  c.CloseIdleConnections,
	}, nil
}
