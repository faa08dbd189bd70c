//go:build integration

package server

import (
	"bufio"
	"io"
	"log"
	"log/slog"
	"net/http"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// The test uses a real transport, because the message is that of net/http. It is not parallel: it replaces the standard log.
func TestLogQuotesNoBytesThatAReceiverSendsAfterItsAnswer(t *testing.T) {
	var lines livetest.Buffer
	logger, err := newLogger(&lines, "json", slog.LevelInfo)
	if err != nil {
		t.Fatal(err)
	}
	defer log.SetOutput(log.Writer())
	defer log.SetFlags(log.Flags())
	log.SetFlags(0)
	log.SetOutput(slog.NewLogLogger(logger.Handler(), slog.LevelInfo).Writer())
	listener := livetest.Listen(t)
	defer listener.Close()
	go func() {
		conn, err := listener.Accept()
		if err != nil {
			return
		}
		defer conn.Close()
		_, _ = http.ReadRequest(bufio.NewReader(conn))
		_, _ = io.WriteString(conn, "HTTP/1.1 204 OK\r\n\r\nreceived /hush")
		_, _ = io.Copy(io.Discard, conn)
	}()
	response, err := (&http.Client{Transport: new(http.Transport)}).Get("http://" + listener.Addr().String() + "/hush")
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	livetest.Eventually(t, "a line about the bytes", func() bool { return strings.Contains(lines.String(), "Unsolicited") })
	if strings.Contains(lines.String(), "hush") {
		t.Errorf("got %s, want no path", &lines)
	}
}
