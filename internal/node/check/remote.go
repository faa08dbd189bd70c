package check

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/msg/inventory"
)

// Server checks the data of the running server at a URL, one partition after the other.
func (c *Check) Server(ctx context.Context, address string, client *http.Client) (err error) {
	address = strings.TrimSuffix(address, "/")
	for p := 0; err == nil && p < max(c.partitions, 1); p++ {
		err = c.Partition(ctx, Pages(ctx, address, client, p))
	}
	return err
}

// Pages returns the function that reads the inventory of a partition from the server at a URL.
func Pages(ctx context.Context, address string, client *http.Client, partition int) inventory.Read {
	return func(from inventory.Cursor) (*inventory.Page, error) {
		return remote{address, client}.page(ctx, partition, from)
	}
}

// ErrAddress reports an address that is no URL.
var ErrAddress = errors.New("invalid address")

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
		return fmt.Errorf("%w %q: %w", ErrAddress, r.address, err)
	}
	response, err := r.client.Do(request)
	if err != nil {
		return fmt.Errorf("send a request to the server: %w", err)
	}
	defer response.Body.Close()

	if response.StatusCode != http.StatusOK {
		reason, _ := io.ReadAll(io.LimitReader(response.Body, reasonBytesMax)) // the status will do
		return fmt.Errorf("GET %s: %s: %s", path, response.Status, bytes.TrimSpace(reason))
	}
	if err := json.NewDecoder(response.Body).Decode(into); err != nil {
		return fmt.Errorf("read the answer to GET %s: %w", path, err)
	}
	return nil
}
