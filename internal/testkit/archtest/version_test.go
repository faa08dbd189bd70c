package archtest

import (
	"slices"
	"strings"
	"testing"
)

// Goal: adding Holdfast to a module raises no library further than it must. The go command takes the highest version
// that any go.mod names, so each of ours is a minimum for every user.

// floor is the version of a library that users' programs often have too, with the reason why it is no lower.
type floor struct{ module, version, reason string }

// floors also covers the modules below each path, unless they have a row of their own.
var floors = []floor{
	{"go.opentelemetry.io/otel", "v1.48.0", "fixes GHSA-49pp-h3pg-v763, and GHSA-g3pw-h497-xqr9 in the SDK"},
	{"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracegrpc", "v1.47.0", "goes with the exporter for HTTP"},
	{"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracehttp", "v1.47.0", "see tracing/exporter_test.go"},
	{"go.opentelemetry.io/proto/otlp", "v1.11.0", "the exporters need it"},
	{"github.com/grpc-ecosystem/grpc-gateway/v2", "v2.30.0", "the exporters need it"},
	{"google.golang.org/genproto/googleapis", "v0.0.0-20260928230214-8a89bd6388cc", "the exporters need it"},
	{"google.golang.org/genproto", "v0.0.0-20250603155806-513f23925822", "see pin_test.go"},
	{"google.golang.org/grpc", "v1.84.1", "a server no longer keeps the timers of streams that it has refused; 1.83 has no such patch"},
	{"google.golang.org/protobuf", "v1.36.12", "minio-go needs it"},
	{"github.com/prometheus/client_golang", "v1.24.1", "a collector's panic does not end the process"},
	{"github.com/prometheus/client_model", "v0.6.2", "client_golang needs it"},
	{"github.com/prometheus/common", "v0.70.1", "client_golang needs it"},
	{"github.com/jackc/pgx/v5", "v5.14.1", "fixes GHSA-m6r9-8553-h4xj, and enforces channel_binding"},
	{"github.com/spf13/pflag", "v1.0.10", "the last patch of the series that cobra needs"},
	{"github.com/spf13/cobra", "v1.10.2", untriedBelow},
	{"github.com/nats-io/nats.go", "v1.56.0", untriedBelow},
	{"github.com/twmb/franz-go", "v1.22.5", untriedBelow},
	{"github.com/twmb/franz-go/pkg/kadm", "v1.20.1", untriedBelow},
	{"github.com/twmb/franz-go/pkg/kmsg", "v1.15.3", untriedBelow},
	{"github.com/twmb/franz-go/pkg/kfake", "v0.0.0-20260918054303-01f206a7e32c", untriedBelow},
	{"github.com/minio/minio-go/v7", "v7.4.1", untriedBelow},
	{"github.com/aws/aws-sdk-go-v2/config", "v1.33.26", "a lone quote in a file no longer panics, nor does an answer of STS without keys"},
	{"github.com/aws/aws-sdk-go-v2", "v1.49.0", underConfig},
	{"github.com/aws/aws-sdk-go-v2/credentials", "v1.21.7", underConfig},
	{"github.com/aws/aws-sdk-go-v2/feature/ec2/imds", "v1.20.12", underConfig},
	{"github.com/aws/aws-sdk-go-v2/internal/configsources", "v1.5.15", underConfig},
	{"github.com/aws/aws-sdk-go-v2/internal/endpoints/v2", "v2.8.15", underConfig},
	{"github.com/aws/aws-sdk-go-v2/internal/v4a", "v1.5.15", underConfig},
	{"github.com/aws/aws-sdk-go-v2/service/internal/accept-encoding", "v1.13.27", underConfig},
	{"github.com/aws/aws-sdk-go-v2/service/internal/presigned-url", "v1.14.15", underConfig},
	{"github.com/aws/aws-sdk-go-v2/service/signin", "v1.14.3", underConfig},
	{"github.com/aws/aws-sdk-go-v2/service/sso", "v1.39.8", underConfig},
	{"github.com/aws/aws-sdk-go-v2/service/ssooidc", "v1.44.8", underConfig},
	{"github.com/aws/aws-sdk-go-v2/service/sts", "v1.54.0", underConfig},
	{"github.com/aws/smithy-go", "v1.28.11", underConfig},
	{"golang.org/x/crypto", "v0.62.0", unlistedFixes},
	{"golang.org/x/net", "v0.65.0", unlistedFixes},
	{"golang.org/x/oauth2", "v0.38.0", unlistedFixes},
	{"golang.org/x/text", "v0.45.0", "x/net needs it"},
	{"golang.org/x/term", "v0.49.0", "x/net needs it"},
	{"golang.org/x/sys", "v0.51.0", "x/net needs it"},
}

const (
	untriedBelow  = "release 0.9.0 has it, and no older version was tried with today's code"
	underConfig   = "the module config of AWS needs it"
	unlistedFixes = "its releases often fix vulnerabilities, and it has no changelog that would clear an older one"
)

// floorOf returns the row with the longest path that covers a module.
func floorOf(module string) (best floor, found bool) {
	for _, row := range floors {
		if within(module, row.module) && len(row.module) > len(best.module) {
			best, found = row, true
		}
	}
	return best, found
}

func TestSharedLibrariesStayAtTheirFloors(t *testing.T) {
	unused := slices.Clone(floors)
	for line := range strings.Lines(thisModule(t).gomod) {
		fields := strings.Fields(strings.TrimPrefix(line, "require "))
		if len(fields) < 2 {
			continue
		}
		row, found := floorOf(fields[0])
		if !found {
			continue
		}

		unused = slices.DeleteFunc(unused, func(other floor) bool { return other == row })
		if fields[1] != row.version {
			t.Errorf("go.mod has %s %s, want %s (%s)\n\twhy: every user gets at least our version. "+
				"Change it only for a fix or a feature that we need, and name that in version_test.go", fields[0], fields[1], row.version, row.reason)
		}
	}
	for _, row := range unused {
		t.Errorf("%s has a floor, but is not in go.mod", row.module)
	}
}
