package kafka

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"syscall"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// explain puts the cause and the remedy before an error of the client. No broker repeats a secret.
func explain(topic string, err error) error {
	if advice := advise(topic, err); advice != "" {
		return fmt.Errorf("%s: %w", advice, err)
	}
	return err
}

func advise(topic string, err error) string {
	if refusal, ok := errors.AsType[*kerr.Error](err); ok {
		return adviseOnRefusal(topic, refusal)
	}
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	_, notTLS := errors.AsType[tls.RecordHeaderError](err)
	_, firstRead := errors.AsType[*kgo.ErrFirstReadEOF](err)
	network, _ := errors.AsType[*net.OpError](err)
	switch {
	case untrusted:
		return "the broker's certificate is not trusted: check ca-file and the name of the host"
	case network != nil && network.Op == "remote error":
		return "the broker has refused the TLS connection: check cert-file and key-file"
	case strings.Contains(err.Error(), "tls alert"): // the client has no type for it
		return "the broker wants TLS: add tls=true or ca-file"
	case network != nil && network.Op == "dial":
		return "the broker cannot be reached: check that it runs, and its address and advertised.listeners"
	case notTLS, firstRead, errors.Is(err, io.EOF), errors.Is(err, syscall.ECONNRESET), errors.Is(err, syscall.EPIPE):
		return "the broker has closed the connection: check that it runs, and that TLS and the login suit its port"
	}
	return ""
}

func adviseOnRefusal(topic string, refusal *kerr.Error) string {
	switch refusal.Code {
	case kerr.SaslAuthenticationFailed.Code:
		return "the broker has refused the login: check the user, password-file and sasl"
	case kerr.UnsupportedSaslMechanism.Code, kerr.IllegalSaslState.Code:
		return "the port does not take this login: check sasl, or remove the user"
	case kerr.TopicAuthorizationFailed.Code:
		return fmt.Sprintf("an ACL is missing: on the topic %q, allow Read for a source, Write for a sink, and both for exactly-once", topic)
	case kerr.GroupAuthorizationFailed.Code:
		return "an ACL is missing: allow Read on the groups with the prefix " + sinkPrefix
	case kerr.TransactionalIDAuthorizationFailed.Code:
		return "an ACL is missing: allow Write on the transactional ids with the prefix " + sinkPrefix
	case kerr.ClusterAuthorizationFailed.Code:
		return "an ACL is missing: allow Write on the topic, or IdempotentWrite on the cluster"
	case kerr.CoordinatorNotAvailable.Code:
		return "no broker coordinates transactions: check the replication factors of " + transactionLog + " and " + offsetLog
	case kerr.InvalidTopicException.Code:
		return fmt.Sprintf("the name of the topic is invalid: %q: want at most 249 letters, digits, dots, hyphens and underscores", topic)
	case kerr.ProducerFenced.Code, kerr.InvalidProducerEpoch.Code:
		return "the transaction has timed out, or another writer has taken over: give the sinks of different servers different names"
	case kerr.InvalidRecord.Code:
		return "the topic does not take the record: " + needsKey + ", and some brokers check a schema"
	case kerr.InvalidTimestamp.Code:
		return "the topic refuses the time of the records: compare the clocks of the server and the broker"
	case kerr.MessageTooLarge.Code, kerr.RecordListTooLarge.Code:
		return fmt.Sprintf("the records are too large: raise max.message.bytes or segment.bytes of the topic %q, or allow DescribeConfigs on it", topic)
	}
	return ""
}
