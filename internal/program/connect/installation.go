package connect

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/broker"
)

// This file tells the sources of one installation from those of another copy of the program
// (docs/design/sources-and-sinks.md#values-owners-and-settings).

// The directory has the id of the installation, so a backup keeps it.
const (
	mapInstallation = "installation"
	keyInstallation = "id"
)

// nameInstallation adds an id to the outcome that creates the directory. An older directory never gets one: its topics,
// and its backups, know the sources by their names alone.
func nameInstallation(in *msg.Turn, o *msg.Outcome) {
	if in.State.Exists || o.Root == nil {
		return
	}
	id := msg.FingerprintOf(fmt.Sprint(in.Now, in.Message.Invocation))
	o.Changes = append(o.Changes, msg.Change{Kind: msg.ChangePut, Field: mapInstallation, Key: keyInstallation, Value: fmt.Appendf(nil, "%x", id[:8])})
}

// readerName returns the name under which a broker knows a source.
func (p *Program) readerName(ctx context.Context, conn broker.Conn, source string) (string, error) {
	if !conn.Traits().Owned || p.config.Door == nil {
		return source, nil
	}
	ctx, cancel := context.WithTimeout(ctx, brokerWait)
	defer cancel()
	o := Operator{Door: p.config.Door}
	if !o.IsUsed(ctx) { // the first source is created a moment before it
		return "", errors.New("the list of sources does not answer yet")
	}
	installation, err := o.directory(ctx, mapInstallation, "")
	if err != nil {
		return "", fmt.Errorf("read the id of the installation: %s", err.Message)
	}
	return strings.TrimSuffix(source+"@"+installation[keyInstallation], "@"), nil
}
