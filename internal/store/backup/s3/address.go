package s3

import (
	"net/http"
	"net/url"
	"regexp"
	"strings"

	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"
	"github.com/minio/minio-go/v7/pkg/signer"
)

// addresser corrects the hosts of Amazon. The library takes them from a table of regions, even if
// the user has named an endpoint, and sends the requests for a region that it lacks to us-east-1.
type addresser struct {
	next     http.RoundTripper
	endpoint *url.URL
	keys     *credentials.Credentials
}

var _ http.RoundTripper = (*addresser)(nil)

var (
	tableHost    = regexp.MustCompile(`^(.+\.)?(s3\.(?:dualstack\.)?[a-z0-9-]+\.amazonaws\.com(?:\.cn)?)$`) // the bucket, and the rest
	signedRegion = regexp.MustCompile(`/([a-z]+(?:-[a-z]+)+-\d+)/s3/aws4_request`)
)

// RoundTrip implements http.RoundTripper.
func (a *addresser) RoundTrip(request *http.Request) (*http.Response, error) {
	host, region := a.hostOf(request)
	if host == request.URL.Host {
		return a.next.RoundTrip(request)
	}
	keys, err := a.keys.GetWithContext(nil)
	if err != nil {
		if request.Body != nil {
			_ = request.Body.Close() // it is in memory
		}
		return nil, err
	}
	moved := request.Clone(request.Context())
	moved.URL.Host = host
	moved.Host = host
	return a.next.RoundTrip(signer.SignV4(*moved, keys.AccessKeyID, keys.SecretAccessKey, keys.SessionToken, region))
}

// hostOf returns the right host of a request, and its region. An endpoint of another region could only refuse it.
func (a *addresser) hostOf(request *http.Request) (host, region string) {
	parts := tableHost.FindStringSubmatch(request.URL.Host)
	if parts == nil {
		return request.URL.Host, ""
	}
	switch signed := signedRegion.FindStringSubmatch(request.Header.Get("Authorization")); {
	case signed == nil:
		return request.URL.Host, ""
	case signed[1] == s3utils.GetRegionFromURL(*a.endpoint) && strings.HasPrefix(a.endpoint.Host, "s3"):
		return parts[1] + strings.TrimSuffix(a.endpoint.Host, ":443"), signed[1]
	default:
		return parts[1] + strings.Replace(parts[2], "us-east-1", signed[1], 1), signed[1]
	}
}
