// Package kafkatest runs a real Kafka for tests: one process, which is broker and controller, and on demand more brokers. Its jars are
// in the directory that HOLDFAST_KAFKA_LIBS names; .ci/kafka/install fetches them.
//
// Invariants:
//
//  1. The broker listens only on 127.0.0.1.
//  2. It ends with its test and, on Linux, with the process of the test.
package kafkatest

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/holdfast-io/holdfast/internal/base/authority"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// The logins. User has each mechanism, and may do everything, as may clients without a login. Guest has
// only PLAIN, and no ACL. Both have the Password.
const User, Guest, Password = "ada", "guest", "open-sesame"

// Broker is a Kafka with four listeners. Its addresses stay when it starts again. Call its methods
// from the goroutine of a test.
type Broker struct {
	Address       string      // without TLS and login
	TLSAddress    string      // TLS
	MutualAddress string      // TLS with a client's certificate
	LoginAddress  string      // TLS and SASL
	TLS           *tls.Config // of a client, with its certificate

	id              int32
	controller      string // its address
	settings        []string
	directory, libs string
	kill            func() // nil while no process runs
}

// Start returns a broker that answers, after some seconds. It skips the test in a quick run, with -short,
// and without the jars. The broker creates no topic by itself. Settings are more lines of its properties.
func Start(t testing.TB, settings ...string) *Broker {
	t.Helper()
	fulltest.Slow(t, "starts Kafka")
	libs := os.Getenv("HOLDFAST_KAFKA_LIBS")
	switch {
	case testing.Short():
		t.Skip("it starts Kafka, which -short leaves out")
	case libs == "":
		t.Skip("it needs Kafka: export HOLDFAST_KAFKA_LIBS=$(.ci/kafka/install DIR)")
	}
	return (&Broker{id: 1, libs: libs, settings: settings}).start(t)
}

// Join starts another broker of the same cluster, with an id from 2. It is no controller.
func (b *Broker) Join(t testing.TB, id int32) *Broker {
	t.Helper()
	return (&Broker{id: id, controller: b.controller, libs: b.libs}).start(t)
}

func (b *Broker) start(t testing.TB) *Broker {
	t.Helper()
	b.directory = t.TempDir()
	b.configure(t)
	scram := fmt.Sprintf("=[name=%s,password=%s]", User, Password)
	format := b.java("kafka.tools.StorageTool", "format", "--cluster-id=SG9sZGZhc3QncyB0ZXN0cw", "--config", "server.properties",
		"--add-scram", "SCRAM-SHA-256"+scram, "--add-scram", "SCRAM-SHA-512"+scram)
	if output, err := format.CombinedOutput(); err != nil {
		t.Fatalf("format the directory of Kafka: %v\n%s", err, output)
	}
	t.Cleanup(b.Kill)
	b.Restart(t)
	return b
}

// Kill ends the process as a crash does, if it runs.
func (b *Broker) Kill() {
	if b.kill != nil {
		b.kill()
		b.kill = nil
	}
}

// Restart kills the process if it runs, starts another on the same data, and waits until it answers.
func (b *Broker) Restart(t testing.TB) {
	t.Helper()
	b.Kill()
	command, output := b.java("kafka.Kafka", "server.properties"), &livetest.Buffer{}
	command.Stdout, command.Stderr = output, output
	running, kill, err := livetest.Spawn(command)
	if err != nil {
		t.Fatalf("start Kafka: %v", err)
	}
	b.kill = kill
	if !livetest.Wait(func() bool { return running.Err() != nil || b.answers(running) }) || running.Err() != nil {
		t.Fatalf("Kafka does not answer: %v\n%s", context.Cause(running), output)
	}
}

func (b *Broker) answers(ctx context.Context) bool {
	time.Sleep(100 * time.Millisecond) // the broker needs the processors
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	client, err := kgo.NewClient(kgo.SeedBrokers(b.Address), kgo.RequestRetries(0), kgo.DisableClientMetrics())
	if err != nil {
		return false
	}
	defer client.Close()
	answer, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, client)
	return err == nil && slices.ContainsFunc(answer.Brokers, func(one kmsg.MetadataResponseBroker) bool { return one.NodeID == b.id })
}

// java returns a command whose flags favour a quick start over speed.
func (b *Broker) java(arguments ...string) *exec.Cmd {
	command := exec.Command("java", append([]string{
		"-Xms128m", "-Xmx512m", "-Xshare:auto", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData",
		"-XX:+UnlockDiagnosticVMOptions", "-XX:-BytecodeVerificationRemote", "-Djava.net.preferIPv4Stack=true",
		"-Djava.io.tmpdir=" + b.directory, "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "-cp", filepath.Join(b.libs, "*"),
	}, arguments...)...)
	command.Dir = b.directory
	return command
}

// properties has the listeners as its argument. A broker that starts again waits for the end of its last
// session, so that is short.
const properties = `process.roles=broker,controller
node.id=1
listeners=PLAINTEXT://%s,TLS://%s,MUTUAL://%s,LOGIN://%s,CONTROLLER://%s
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,TLS:SSL,MUTUAL:SSL,LOGIN:SASL_SSL,CONTROLLER:PLAINTEXT
controller.listener.names=CONTROLLER
controller.quorum.voters=1@%[5]s
broker.heartbeat.interval.ms=200
broker.session.timeout.ms=4000
log.dirs=data
log.cleaner.dedupe.buffer.size=2097152
log.index.size.max.bytes=1048576
auto.create.topics.enable=false
num.network.threads=1
num.io.threads=4
offsets.topic.num.partitions=1
offsets.topic.replication.factor=1
transaction.state.log.num.partitions=1
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
ssl.keystore.type=PEM
ssl.keystore.location=broker.pem
ssl.truststore.type=PEM
ssl.truststore.location=authority.pem
listener.name.mutual.ssl.client.auth=required
sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512
listener.name.login.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required ` +
	`user_` + User + `="` + Password + `" user_` + Guest + `="` + Password + `";
listener.name.login.scram-sha-256.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;
listener.name.login.scram-sha-512.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:ANONYMOUS;User:` + User + `;User:CN=` + host + `
`

// host is the name in the certificates.
const host = "kafka"

// configure chooses the ports, and writes the files.
func (b *Broker) configure(t testing.TB) {
	t.Helper()
	must := func(err error) {
		if t.Helper(); err != nil {
			t.Fatal(err)
		}
	}
	var controller string
	for _, address := range []*string{&b.Address, &b.TLSAddress, &b.MutualAddress, &b.LoginAddress, &controller} {
		*address = livetest.FreeAddress(t)
	}
	b.controller = cmp.Or(b.controller, controller)
	settings := fmt.Sprintf(properties, b.Address, b.TLSAddress, b.MutualAddress, b.LoginAddress, b.controller)
	if b.id > 1 { // the last line with a name counts
		settings += fmt.Sprintf("process.roles=broker\nnode.id=%d\n", b.id)
		settings = strings.Replace(settings, ",CONTROLLER://"+b.controller, "", 1)
	}
	settings += strings.Join(b.settings, "\n")
	root, err := authority.New()
	must(err)
	b.TLS, err = root.Config(host)
	must(err)
	b.TLS.ServerName = host
	key, err := x509.MarshalPKCS8PrivateKey(b.TLS.Certificates[0].PrivateKey)
	must(err)
	encode := func(kind string, data []byte) string {
		return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: data}))
	}
	for name, text := range map[string]string{
		"server.properties": settings,
		"authority.pem":     encode("CERTIFICATE", root.Certificate),
		"broker.pem":        encode("PRIVATE KEY", key) + encode("CERTIFICATE", b.TLS.Certificates[0].Certificate[0]),
	} {
		must(os.WriteFile(filepath.Join(b.directory, name), []byte(text), 0o600))
	}
}
