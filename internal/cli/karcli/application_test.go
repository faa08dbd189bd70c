//go:build integration

package karcli_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"strings"
	"time"
)

// serveApplication serves an application in Go that uses the REST interface directly.
func serveApplication() {
	_ = os.WriteFile(os.Getenv("KAR_DRILL_PID"), fmt.Append(nil, os.Getpid()), 0o600)
	base := "http://127.0.0.1:" + os.Getenv("KAR_RUNTIME_PORT") + "/kar/v1/actor/Counter/"
	active := &instances{dir: os.Getenv("KAR_DRILL_LOCKS")}
	err := http.ListenAndServe("127.0.0.1:"+os.Getenv("KAR_APP_PORT"), http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		id, method, isCall := strings.Cut(strings.TrimPrefix(r.URL.Path, "/kar/impl/v1/actor/Counter/"), "/")
		if !isCall {
			active.note(r.Method, id)
			return
		}
		a := &counter{base: base, id: id, session: r.URL.Query().Get("session")}
		_ = json.NewDecoder(r.Body).Decode(&a.arguments)
		v, err := a.run(method)
		if err != nil {
			panic(http.ErrAbortHandler) // the sidecar has ended
		}
		w.Header().Set("Content-Type", "application/kar+json")
		_ = json.NewEncoder(w).Encode(v)
	}))
	fmt.Fprintln(os.Stderr, err)
	os.Exit(1)
}

type counter struct {
	base, id, session string
	arguments         []any
}

func (a *counter) ask(method, path, body string, headers ...string) (string, error) {
	r, err := http.NewRequest(method, a.base+path, strings.NewReader(body))
	if err != nil {
		return "", err
	}
	for n := 0; n < len(headers); n += 2 {
		r.Header.Set(headers[n], headers[n+1])
	}
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	b, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode >= 300 {
		err = fmt.Errorf("%s %s: %s", path, response.Status, b)
	}
	return string(b), err
}

func (a *counter) add(n int) (any, error) {
	text, err := a.ask("GET", a.id+"/state/n?nilOnAbsent=true", "")
	if err != nil {
		return nil, err
	}
	before, _ := strconv.Atoi(text)
	_, err = a.ask("PUT", a.id+"/state/n", fmt.Sprint(before+n))
	return map[string]any{"value": before + n}, err
}

func (a *counter) call(id, method, arguments string, headers ...string) error {
	_, err := a.ask("POST", id+"/call/"+method+"?session="+url.QueryEscape(a.session), arguments, append(headers, "Content-Type", "application/kar+json")...)
	return err
}

func (a *counter) run(method string) (v any, err error) {
	switch method {
	case "get":
		text, err := a.ask("GET", a.id+"/state/n?nilOnAbsent=true", "")
		n, _ := strconv.Atoi(text)
		return map[string]any{"value": n}, err
	case "add":
		return a.add(1)
	case "slow":
		_ = os.WriteFile(a.arguments[0].(string), nil, 0o600) // shows that the method has begun
		time.Sleep(time.Second)
		return a.add(1)
	case "exit":
		os.Exit(3)
	case "through":
		if err := a.call("sink", "add", "[1]", "Pragma", "async"); err != nil {
			return nil, err
		}
		if err := a.call(a.arguments[0].(string), "add", "[1]"); err != nil {
			return nil, err
		}
		return a.add(1)
	case "chain":
		if _, err := a.add(1); err != nil {
			return nil, err
		}
		return tailCall(a.arguments[0].(string), "last", "[]"), nil
	case "last":
		if _, err := a.add(1); err != nil {
			return nil, err
		}
		return tailCall("sink", "add", "[1]"), nil
	case "twice":
		// The call is first: its completion also commits the state that this method has
		// written, and another attempt would add to it again.
		if err := a.call(a.id, "add", "[1]"); err != nil {
			return nil, err
		}
		return a.add(1)
	}
	return map[string]any{"error": true, "message": "no method " + method, "stack": ""}, nil
}

func tailCall(id, method, payload string) any {
	return map[string]any{"tailCall": true, "value": map[string]string{"actorType": "Counter", "actorId": id, "path": "/" + method, "payload": payload}}
}
