package s3

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"sync/atomic"

	"github.com/minio/minio-go/v7"

	"github.com/holdfast-io/holdfast/internal/store/backup"
)

// archive is the store of backups. They need conditions only to notice a second backup at the same time.
type archive struct {
	*store
	unconditional atomic.Bool // the server has refused a condition, and taken the write without it
}

var _ backup.Store = (*archive)(nil)

// Replace implements backup.Store.
func (a *archive) Replace(ctx context.Context, name string, content []byte, version string) (string, error) {
	if !a.unconditional.Load() {
		next, err := a.store.Replace(ctx, name, content, version)
		if !isNotImplemented(err) {
			return next, err
		}
	}
	next, err := a.put(ctx, name, content, minio.PutObjectOptions{})
	if err == nil && !a.unconditional.Swap(true) {
		slog.Warn("the S3 server refuses conditional writes, so the backup writes without them: never run two backups to it at once",
			"bucket", a.bucket, "prefix", a.prefix)
	}
	return next, err
}

func isNotImplemented(err error) bool {
	answer, ok := errors.AsType[minio.ErrorResponse](err)
	return ok && (answer.StatusCode == http.StatusNotImplemented || answer.Code == "NotImplemented")
}
