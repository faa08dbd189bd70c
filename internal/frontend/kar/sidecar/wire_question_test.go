package sidecar

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"
)

func TestQuestionKeepsOnlyAConnectionWithAnAnnouncedTimeout(t *testing.T) {
	for announced, want := range map[string]int{"timeout=5": 1, "": 0} {
		application := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Keep-Alive", announced)
		}))
		t.Cleanup(application.Close)
		w := &wires{address: application.Listener.Addr().String()}
		t.Cleanup(w.close)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		t.Cleanup(cancel)
		question, err := http.NewRequestWithContext(ctx, http.MethodHead, application.URL, nil)
		if err == nil {
			_, _, _, err = w.do(question, nil)
		}
		if err != nil || len(w.idle) != want {
			t.Errorf("Keep-Alive %q: got %d idle connections and %v, want %d", announced, len(w.idle), err, want)
		}
	}
}
