package firehose

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/aws"

	"github.com/perigee-sched/perigee/internal/oauth"
	"github.com/perigee-sched/perigee/internal/retry"
)

// Kafka sends events to a topic. The key of an event is its subject, so all events of a job are in one
// partition, in order.
type Kafka struct {
	Brokers []string // host:port; the others are found through them
	Topic   string
	TLS     *tls.Config // nil: none
	// Mechanism is plain, scram-sha-256 or scram-sha-512. It is ignored without a User.
	Mechanism, User, Password string
	// Tokens selects OAUTHBEARER, unless it is nil.
	Tokens *oauth.Source
	// AWS selects AWS_MSK_IAM, unless it is nil. It is called for each login.
	AWS func(context.Context) (aws.Auth, error)
	// Compression is none, gzip, snappy, lz4 or zstd; "" means snappy.
	Compression string

	client   *kgo.Client // nil while closed
	connErrs connectHook
	barrier  barrier
}

// connectHook records why the last connection attempt failed. The client itself retries and reports only a timeout.
type connectHook struct{ err atomic.Pointer[error] }

// OnBrokerConnect implements kgo.HookBrokerConnect.
func (c *connectHook) OnBrokerConnect(_ kgo.BrokerMetadata, _ time.Duration, _ net.Conn, err error) {
	if err == nil {
		c.err.Store(nil)
	} else if !errors.Is(err, context.Canceled) && !errors.Is(err, context.DeadlineExceeded) {
		c.err.Store(&err)
	}
}

// cause returns the last connection error if there is one, or else err.
func (c *connectHook) cause(err error) error {
	if last := c.err.Load(); last != nil {
		err = *last
	}
	if opErr := new(net.OpError); errors.As(err, &opErr) && opErr.Source != nil {
		err = &remoteError{err, strings.ReplaceAll(err.Error(), opErr.Source.String()+"->", "")}
	}
	if errors.Is(err, io.EOF) {
		return fmt.Errorf("a broker closed the connection, as some do after a wrong password or without TLS: %w", err)
	}
	return err
}

// remoteError omits a connection's local address, whose port differs each time, so that repeated errors have the same
// text.
type remoteError struct {
	error
	text string
}

func (e *remoteError) Error() string { return e.text }
func (e *remoteError) Unwrap() error { return e.error }

const (
	// responseTimeout limits the initial metadata request, and produceTimeout one produce request.
	responseTimeout = 10 * time.Second
	produceTimeout  = 30 * time.Second
	// maxRequestBytes bounds the events of one request, so that those for one partition always fit into one
	// batch of the client, which has at most 1,000,012 bytes.
	maxRequestBytes = 900_000
	// recordOverhead is an upper bound on a record's size beyond its key and value.
	recordOverhead = 64
)

var codecs = map[string]kgo.CompressionCodec{
	"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(),
	"lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression(),
}

// Send implements Destination. It rejects events that are larger than the topic allows.
func (k *Kafka) Send(ctx context.Context, events []Event) ([]Rejected, error) {
	rejected, err := k.send(ctx, events)
	if err == nil || k.Tokens == nil {
		return rejected, err
	}
	k.Tokens.Invalidate() // after any error, because some brokers reject a login by closing the connection
	if classify(err) == retry.Expired {
		return k.send(ctx, events)
	}
	return nil, err
}

func (k *Kafka) send(ctx context.Context, events []Event) (rejected []Rejected, err error) {
	if err := k.open(ctx); err != nil {
		return nil, err
	}
	for len(events) > 0 {
		n, size := 0, 0
		for n < len(events) && (n == 0 || size+sizeOf(events[n]) <= maxRequestBytes) {
			size += sizeOf(events[n])
			n++
		}
		more, err := k.produce(ctx, events[:n])
		if err != nil {
			// Close the client, so that nothing from this attempt arrives during the next.
			k.Close()
			return nil, err
		}
		rejected, events = append(rejected, more...), events[n:]
	}
	return rejected, nil
}

func sizeOf(e Event) int { return len(e.Subject) + len(e.JSON) + recordOverhead }

// Close implements Destination.
func (k *Kafka) Close() {
	if k.client != nil {
		k.client.Close()
		k.client = nil
	}
}

// open connects and requests the topic's metadata. Unlike a failed send, the response identifies the problem.
func (k *Kafka) open(ctx context.Context) error {
	if k.client != nil {
		return nil
	}
	options := []kgo.Opt{
		kgo.ClientID("perigee"), kgo.SeedBrokers(k.Brokers...), kgo.RequiredAcks(kgo.AllISRAcks()),
		// produce decides what goes into a batch.
		kgo.ManualFlushing(),
		// The client is idempotent, but may cancel a produce request: after a timeout, events are resent.
		kgo.AllowIdempotentProduceCancellation(),
		// The Runner retries later, and logs the failure.
		kgo.RequestRetries(3), kgo.WithHooks(&k.connErrs, &k.barrier),
	}
	if k.TLS != nil {
		options = append(options, kgo.DialTLSConfig(k.TLS))
	}
	if codec, ok := codecs[k.Compression]; ok {
		options = append(options, kgo.ProducerBatchCompression(codec))
	}
	if mechanism := k.saslMechanism(); mechanism != nil {
		options = append(options, kgo.SASL(mechanism))
	}
	client, err := kgo.NewClient(options...)
	if err != nil {
		return err
	}
	if err := k.checkTopic(ctx, client, false); err != nil {
		client.Close()
		return err
	}
	k.client = client
	return nil
}

// Check logs in, and verifies that the topic exists and may be written to. It sends no events.
func (k *Kafka) Check(ctx context.Context) error {
	if err := k.open(ctx); err != nil {
		return err
	}
	defer k.Close()
	return k.checkTopic(ctx, k.client, true)
}

// checkTopic looks up the topic. Sending does not set checkWrite, since it relies on the response to the write itself.
func (k *Kafka) checkTopic(ctx context.Context, client *kgo.Client, checkWrite bool) error {
	ctx, cancel := context.WithTimeout(ctx, responseTimeout)
	defer cancel()
	req, topic := kmsg.NewPtrMetadataRequest(), kmsg.NewMetadataRequestTopic()
	topic.Topic = new(k.Topic)
	req.Topics, req.IncludeTopicAuthorizedOperations = append(req.Topics, topic), checkWrite
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return fmt.Errorf("connect to Kafka: %w", withAdvice(k.connErrs.cause(err)))
	}
	for _, t := range resp.Topics {
		if err := kerr.ErrorForCode(t.ErrorCode); err != nil && classify(err) != retry.Transient {
			return k.topicError(err)
		}
		// The bit field is not positive if the broker does not report permissions.
		if ops := t.AuthorizedOperations; checkWrite && ops > 0 && ops&(1<<kmsg.ACLOperationWrite) == 0 {
			return fmt.Errorf("topic %s: the user lacks the permission Write", k.Topic)
		}
	}
	return nil
}

// topicError wraps err with the topic and with advice for the operator.
func (k *Kafka) topicError(err error) error {
	if classify(err) == retry.Missing {
		return fmt.Errorf("topic %s does not exist: %w", k.Topic, withAdvice(err))
	}
	return fmt.Errorf("topic %s: %w", k.Topic, withAdvice(err))
}

// produce sends events, and waits until all replicas have them. If a batch is too large for the topic, it fails
// together with all later events of its partition (see barrier). produce then bisects the failed events until the
// oversized ones are isolated, so no event overtakes another of its job.
func (k *Kafka) produce(ctx context.Context, events []Event) ([]Rejected, error) {
	tooLarge, reason, err := k.produceOnce(ctx, events)
	switch {
	case err != nil:
		return nil, err
	case len(tooLarge) == 0:
		return nil, nil
	case len(tooLarge) == 1:
		return []Rejected{{ID: tooLarge[0].ID, Err: reason}}, nil
	}
	half := len(tooLarge) / 2
	first, err := k.produce(ctx, tooLarge[:half])
	if err != nil {
		return nil, err
	}
	second, err := k.produce(ctx, tooLarge[half:])
	return append(first, second...), err
}

// produceOnce sends events once, and returns those in batches that are too large.
func (k *Kafka) produceOnce(ctx context.Context, events []Event) (tooLarge []Event, reason, err error) {
	ctx, cancel := context.WithTimeout(ctx, produceTimeout)
	defer cancel()
	var mu sync.Mutex
	results := make([]error, len(events)) // of Kafka, by event
	records := make([]kgo.Record, len(events))
	k.barrier.holdUntil(ctx, &records[len(records)-1])
	for i, e := range events {
		records[i] = kgo.Record{Topic: k.Topic, Key: []byte(e.Subject), Value: e.JSON, Headers: headers}
		k.client.Produce(ctx, &records[i], func(r *kgo.Record, err error) {
			k.barrier.markBuffered(r)
			mu.Lock()
			defer mu.Unlock()
			results[i] = err
		})
	}
	if err := k.client.Flush(ctx); err != nil {
		return nil, nil, fmt.Errorf("wait for Kafka to confirm events: %w", withAdvice(k.connErrs.cause(err)))
	}
	mu.Lock()
	defer mu.Unlock()
	for i, err := range results {
		switch {
		case err != nil && classify(err) == retry.Final:
			tooLarge, reason = append(tooLarge, events[i]), err
		case err != nil:
			return nil, nil, k.topicError(err)
		}
	}
	return tooLarge, reason, nil
}

// headers are those of a CloudEvent in structured mode.
var headers = []kgo.RecordHeader{{Key: "content-type", Value: []byte("application/cloudevents+json; charset=UTF-8")}}
