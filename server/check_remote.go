package server

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"

	"github.com/holdfast-io/holdfast/internal/base/login"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/msg/inventory"
)

// checkServer checks the data of a running server, one partition after the other.
func (c *check) checkServer(ctx context.Context, address string, credentials login.Flags) error {
	l, err := credentials.Login(os.Getenv)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	if address = l.Addresses(address); !strings.Contains(address, "://") {
		address = "http://" + address
	}
	remote := remote{strings.TrimSuffix(address, "/"), l.Client()}
	defer remote.client.CloseIdleConnections()
	for p := 0; err == nil && p < max(c.partitions, 1); p++ {
		err = c.checkPartition(ctx, func(from inventory.Cursor) (*inventory.Page, error) { return remote.page(ctx, p, from) })
	}
	if c.partitions == 0 && errors.Is(err, errNotThere) {
		return c.checkOlder(ctx, remote)
	}
	return err
}

var errNotThere = errors.New("404 Not Found")

// remote sends requests to a server over HTTP.
type remote struct {
	address string
	client  *http.Client
}

func (r remote) page(ctx context.Context, partition int, from inventory.Cursor) (*inventory.Page, error) {
	path := fmt.Sprintf("%s?partition=%d", inventory.Path, partition)
	if from.Part != inventory.PartRules {
		path += "&after=" + base64.RawURLEncoding.EncodeToString(codec.Append(nil, &from))
	}
	var encoded struct{ Page []byte }
	if err := r.get(ctx, path, &encoded); err != nil {
		return nil, err
	}
	page := new(inventory.Page)
	if err := codec.Decode("Page", encoded.Page, page); err != nil {
		return nil, fmt.Errorf("read the answer to GET %s: %w", path, err)
	}
	if page.Partitions == 0 {
		return nil, fmt.Errorf("the answer to GET %s has no page: use the address of a Holdfast server", path)
	}
	return page, nil
}

// reasonBytesMax bounds the part of a refusal that an error quotes.
const reasonBytesMax = 500

func (r remote) get(ctx context.Context, path string, into any) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, r.address+path, nil)
	if err != nil {
		return fmt.Errorf("%w: address %q: %w", ErrInvalid, r.address, err)
	}
	response, err := r.client.Do(request)
	if err != nil {
		return fmt.Errorf("send a request to the server: %w", err)
	}
	defer response.Body.Close()
	if response.StatusCode == http.StatusNotFound {
		return fmt.Errorf("GET %s: %w", path, errNotThere)
	}
	if response.StatusCode != http.StatusOK {
		reason, _ := io.ReadAll(io.LimitReader(response.Body, reasonBytesMax)) // the status will do
		return fmt.Errorf("GET %s: %s: %s", path, response.Status, bytes.TrimSpace(reason))
	}
	if err := json.NewDecoder(response.Body).Decode(into); err != nil {
		return fmt.Errorf("read the answer to GET %s: %w", path, err)
	}
	return nil
}
