// Package s3 stores the archives of package backup in a bucket of S3, or of a compatible server.
//
// Invariants:
//
//  1. An object is written with one request, so an interrupted backup leaves no partial upload.
//  2. Only objects directly below the prefix are read, listed or deleted.
//
// The package does not create buckets. Only cmd/holdfast imports it.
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
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/backup"
)

// requestMax is the time for one object with all retries: 8 MiB at 30 kB/s.
const requestMax = 5 * time.Minute

type store struct {
	client         minio.Core
	bucket, prefix string
}

var _ backup.Store = (*store)(nil)

// Open returns the store at s3://BUCKET/PREFIX. It takes endpoint, region and keys from the
// environment variables of AWS; without keys, from ~/.aws/credentials or the machine's role.
func Open(location string, getenv func(string) string) (backup.Store, error) {
	bucket, prefix, _ := strings.Cut(strings.TrimPrefix(location, "s3://"), "/")
	if bucket == "" || strings.ContainsAny(location, "?@") {
		return nil, errors.New("invalid location: want s3://BUCKET/PREFIX, with endpoint and keys in the environment")
	}
	if prefix = strings.Trim(prefix, "/"); prefix != "" {
		prefix += "/"
	}
	address := cmp.Or(getenv("AWS_ENDPOINT_URL_S3"), getenv("AWS_ENDPOINT_URL"), "https://s3.amazonaws.com")
	endpoint, err := url.Parse(address)
	if err != nil || endpoint.Scheme != "http" && endpoint.Scheme != "https" || strings.Trim(endpoint.Path, "/") != "" {
		return nil, fmt.Errorf("AWS_ENDPOINT_URL is %q: want https://HOST:PORT or http://HOST:PORT", address)
	}
	keys := credentials.NewChainCredentials([]credentials.Provider{&credentials.FileAWSCredentials{}, &credentials.IAM{}})
	if id := getenv("AWS_ACCESS_KEY_ID"); id != "" {
		keys = credentials.NewStaticV4(id, getenv("AWS_SECRET_ACCESS_KEY"), getenv("AWS_SESSION_TOKEN"))
	}
	client, err := minio.New(endpoint.Host, &minio.Options{
		Creds: keys, Secure: endpoint.Scheme == "https", Region: cmp.Or(getenv("AWS_REGION"), getenv("AWS_DEFAULT_REGION")),
	})
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", location, err)
	}
	return &store{minio.Core{Client: client}, bucket, prefix}, nil
}

// explain translates an error, which may be nil, to those of backup.Store.
func (s *store) explain(verb, name string, err error) error {
	if err == nil {
		return nil
	}
	switch minio.ToErrorResponse(err).Code {
	case "NoSuchKey":
		err = fs.ErrNotExist
	case "PreconditionFailed", "ConditionalRequestConflict":
		err = host.ErrInUse
	}
	return fmt.Errorf("%s s3://%s/%s%s: %w", verb, s.bucket, s.prefix, name, err)
}

// Get implements backup.Store.
func (s *store) Get(ctx context.Context, name string) (content []byte, version string, err error) {
	ctx, cancel := context.WithTimeout(ctx, requestMax)
	defer cancel()
	body, info, _, err := s.client.GetObject(ctx, s.bucket, s.prefix+name, minio.GetObjectOptions{})
	if err == nil {
		defer body.Close()
		content, err = io.ReadAll(body)
	}
	return content, info.ETag, s.explain("read", name, err)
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
	ctx, cancel := context.WithTimeout(ctx, requestMax)
	defer cancel()
	// Every compatible server knows Content-MD5; not every one knows signed chunks.
	options.DisableMultipart, options.DisableContentSha256, options.SendContentMd5 = true, true, true
	info, err := s.client.Client.PutObject(ctx, s.bucket, s.prefix+name, bytes.NewReader(content), int64(len(content)), options)
	return info.ETag, s.explain("write", name, err)
}

// List implements backup.Store.
func (s *store) List(ctx context.Context) (map[string]int64, error) {
	ctx, cancel := context.WithTimeout(ctx, requestMax)
	defer cancel()
	list := map[string]int64{}
	for o := range s.client.ListObjectsIter(ctx, s.bucket, minio.ListObjectsOptions{Prefix: s.prefix}) {
		if o.Err != nil {
			return nil, s.explain("list", "", o.Err)
		}
		list[strings.TrimPrefix(o.Key, s.prefix)] = o.Size
	}
	return list, s.explain("list", "", ctx.Err())
}

// Delete implements backup.Store.
func (s *store) Delete(ctx context.Context, name string) error {
	ctx, cancel := context.WithTimeout(ctx, requestMax)
	defer cancel()
	return s.explain("delete", name, s.client.RemoveObject(ctx, s.bucket, s.prefix+name, minio.RemoveObjectOptions{}))
}
