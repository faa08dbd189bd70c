// Package s3 stores the archives of package backup, and the files of a cluster, in a bucket of S3, or of a compatible server.
//
// Invariants:
//
//  1. An object is written with one request, so an interrupted backup leaves no partial upload.
//  2. Only objects directly below the prefix are read, listed or deleted.
//  3. Each operation is repeated after a fault that may pass. A conditional write is repeated with its
//     condition, and only the server's answer that the condition is false is host.ErrInUse.
//  4. Only an archive writes without a condition that the server refuses to implement. A cluster gets the error.
//  5. A request is unsigned only if the user has asked for that. The source of the keys stays that of the first ones.
//
// The package does not create buckets. Only cmd/holdfast and the public package s3 import it.
package s3

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/url"
	"strings"

	"github.com/minio/minio-go/v7"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/store/backup"
)

type store struct {
	client         minio.Core
	bucket, prefix string
	retries        retries
}

var _ backup.Store = (*store)(nil)

// Open returns the store at s3://BUCKET/PREFIX. It takes endpoint, region and keys from the
// environment variables of AWS; without keys there, the SDK of AWS looks for some.
func Open(location string, getenv func(string) string) (backup.Store, error) {
	s, err := open(location, getenv)
	if err != nil {
		return nil, err
	}
	return &archive{store: s}, nil
}

// idleMax keeps the connections of a node whose log groups all read at once.
const idleMax = 256

const defaultEndpoint = "https://s3.amazonaws.com"

func open(location string, getenv func(string) string) (*store, error) {
	bucket, prefix, _ := strings.Cut(strings.TrimPrefix(location, "s3://"), "/")
	if bucket == "" || strings.ContainsAny(location, "?@") {
		return nil, errors.New("invalid location: want s3://BUCKET/PREFIX, with endpoint and keys in the environment")
	}
	if prefix = strings.Trim(prefix, "/"); prefix != "" {
		prefix += "/"
	}
	address := cmp.Or(getenv("AWS_ENDPOINT_URL_S3"), getenv("AWS_ENDPOINT_URL"), defaultEndpoint)
	endpoint, err := url.Parse(address)
	if err != nil || endpoint.Scheme != "http" && endpoint.Scheme != "https" || strings.Trim(endpoint.Path, "/") != "" {
		return nil, fmt.Errorf("AWS_ENDPOINT_URL is %q: want https://HOST:PORT or http://HOST:PORT", address)
	}
	s := &store{bucket: bucket, prefix: prefix}
	transport, err := minio.DefaultTransport(endpoint.Scheme == "https")
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", location, err)
	}
	transport.MaxIdleConnsPerHost, s.retries.transport = idleMax, transport
	keys, err := keysOf(getenv)
	if err != nil {
		return nil, err
	}
	s.client.Client, err = minio.New(endpoint.Host, &minio.Options{
		Transport:  &addresser{next: &s.retries, endpoint: endpoint, keys: keys},
		MaxRetries: 2, // the second is for the region that the first answer names
		Creds:      keys, Secure: endpoint.Scheme == "https", Region: cmp.Or(getenv("AWS_REGION"), getenv("AWS_DEFAULT_REGION")),
	})
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", location, err)
	}
	if address != defaultEndpoint { // the library would choose a name that the network may not reach
		s.client.SetS3EnableDualstack(strings.Contains(endpoint.Host, "dualstack"))
	}
	return s, nil
}

// do performs an operation, and translates its error to those of backup.Store.
func (s *store) do(ctx context.Context, verb, name string, attempt func(context.Context) error) error {
	operation := fmt.Sprintf("%s s3://%s/%s%s", verb, s.bucket, s.prefix, name)
	err := s.retries.repeat(ctx, operation, attempt)
	if err == nil {
		return nil
	}
	switch minio.ToErrorResponse(err).Code {
	case "NoSuchKey":
		err = fs.ErrNotExist
	case "PreconditionFailed":
		err = host.ErrInUse
	}
	return fmt.Errorf("%s: %w", operation, err)
}

// Get implements backup.Store.
func (s *store) Get(ctx context.Context, name string) (content []byte, version string, err error) {
	err = s.do(ctx, "read", name, func(ctx context.Context) error {
		body, info, _, err := s.client.GetObject(ctx, s.bucket, s.prefix+name, minio.GetObjectOptions{})
		if err != nil {
			return err
		}
		defer body.Close()
		version = info.ETag
		content, err = io.ReadAll(body)
		return err
	})
	return content, version, err
}

// Put implements backup.Store.
func (s *store) Put(ctx context.Context, name string, content []byte) error {
	_, err := s.put(ctx, name, content, minio.PutObjectOptions{})
	return err
}

// Replace implements backup.Store.
func (s *store) Replace(ctx context.Context, name string, content []byte, version string) (string, error) {
	var options minio.PutObjectOptions
	if version == "" {
		options.SetMatchETagExcept("*")
	} else {
		options.SetMatchETag(version)
	}
	return s.put(ctx, name, content, options)
}

func (s *store) put(ctx context.Context, name string, content []byte, options minio.PutObjectOptions) (version string, err error) {
	// Every compatible server knows Content-MD5; not every one knows signed chunks.
	options.DisableMultipart, options.DisableContentSha256, options.SendContentMd5 = true, true, true
	err = s.do(ctx, "write", name, func(ctx context.Context) error {
		info, err := s.client.Client.PutObject(ctx, s.bucket, s.prefix+name, bytes.NewReader(content), int64(len(content)), options)
		version = info.ETag
		return err
	})
	return version, err
}

// List implements backup.Store.
func (s *store) List(ctx context.Context) (map[string]int64, error) { return s.list(ctx, "") }

func (s *store) list(ctx context.Context, prefix string) (list map[string]int64, err error) {
	err = s.do(ctx, "list", prefix, func(ctx context.Context) error {
		list = map[string]int64{}
		for o := range s.client.ListObjectsIter(ctx, s.bucket, minio.ListObjectsOptions{Prefix: s.prefix + prefix}) {
			if o.Err != nil {
				return o.Err
			}
			list[strings.TrimPrefix(o.Key, s.prefix)] = o.Size
		}
		return ctx.Err()
	})
	return list, err
}

// Delete implements backup.Store.
func (s *store) Delete(ctx context.Context, name string) error {
	err := s.do(ctx, "delete", name, func(ctx context.Context) error {
		return s.client.RemoveObject(ctx, s.bucket, s.prefix+name, minio.RemoveObjectOptions{})
	})
	if errors.Is(err, fs.ErrNotExist) { // an attempt whose answer was lost may have deleted it
		return nil
	}
	return err
}
