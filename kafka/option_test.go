package kafka_test

import (
	"errors"
	"log/slog"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/kafka"
	"github.com/holdfast-io/holdfast/server"
)

func TestOnlyAServerWithTheOptionTakesTheScheme(t *testing.T) {
	echo := holdfast.NewWorkflow[int, int]("echo").Handle(func(_ *holdfast.WorkflowContext, n int) (int, error) { return n, nil })
	config := server.Config{
		App:     holdfast.NewApp("shop", echo),
		DataDir: t.TempDir(),
		Brokers: []string{"main=kafka://" + livetest.FreeAddress(t)},
		Logger:  slog.New(slog.DiscardHandler),
	}
	if _, err := server.New(config); !errors.Is(err, server.ErrInvalid) || !strings.Contains(err.Error(), "pass kafka.Brokers()") {
		t.Errorf("without the option: got %v, want a refusal that names it", err)
	}
	kafka.Brokers()(&config)
	if _, err := server.New(config); err != nil {
		t.Errorf("with the option: got %v, want no error", err)
	}
}
