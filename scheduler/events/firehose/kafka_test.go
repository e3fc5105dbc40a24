package firehose_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/testsupport/tlstest"
	"github.com/perigee-sched/perigee/scheduler/events/firehose"
)

const topic = "perigee-events"

// startKafka starts a Kafka of franz-go on loopback, and returns a destination for its topic.
func startKafka(t testing.TB, options ...kfake.Opt) (*kfake.Cluster, *firehose.Kafka) {
	t.Helper()
	c, err := kfake.NewCluster(append([]kfake.Opt{kfake.SeedTopics(4, topic)}, options...)...)
	require.NoError(t, err)
	t.Cleanup(c.Close)
	k := &firehose.Kafka{Brokers: c.ListenAddrs(), Topic: topic}
	t.Cleanup(k.Close)
	return c, k
}

// readTopic reads the topic until it has all of these events, and returns the ids by key, in order. It requires
// that each key is in one partition.
func readTopic(t testing.TB, c *kfake.Cluster, all map[string][]string) map[string][]string {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(c.ListenAddrs()...), kgo.ConsumeTopics(topic),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	require.NoError(t, err)
	defer client.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	ids, partitions := map[string][]string{}, map[string]int32{}
	missing := map[string]bool{}
	for _, of := range all {
		for _, id := range of {
			missing[id] = true
		}
	}
	for len(missing) > 0 {
		fetches := client.PollFetches(ctx)
		require.NoError(t, fetches.Err(), "%d events are missing", len(missing))
		fetches.EachRecord(func(r *kgo.Record) {
			key := string(r.Key)
			if p, ok := partitions[key]; ok {
				require.Equal(t, p, r.Partition)
			}
			partitions[key] = r.Partition
			_, id, _ := strings.Cut(string(r.Value), `"id":"`)
			id, _, _ = strings.Cut(id, `"`)
			ids[key] = append(ids[key], id)
			delete(missing, id)
		})
	}
	return ids
}

// multiJobEvents returns n events of several jobs.
func multiJobEvents(n int) (all []firehose.Event, ids map[string][]string) {
	all, ids = events(0, n), map[string][]string{}
	for i := range all {
		e := &all[i]
		e.Subject = fmt.Sprintf("web/prod/job%d", i%7)
		ids[e.Subject] = append(ids[e.Subject], e.ID)
	}
	return all, ids
}

func TestKafka_KeepsTheOrderOfEachJob(t *testing.T) {
	t.Parallel()
	c, k := startKafka(t)
	all, ids := multiJobEvents(30_000) // more than fit into one request
	rejected, err := k.Send(t.Context(), all)
	require.NoError(t, err)
	require.Empty(t, rejected)
	require.Equal(t, ids, readTopic(t, c, ids))
}

// A batch can be too large for the topic although each event is small. Only the event that is too large by itself is
// rejected, and the others keep their order.
func TestKafka_RejectsOversizedEvents(t *testing.T) {
	t.Parallel()
	c, k := startKafka(t, kfake.BrokerConfigs(map[string]string{"message.max.bytes": "2000"}))
	all, ids := multiJobEvents(500)
	for _, i := range []int{100, 333} {
		inflate(&all[i])
		own := ids[all[i].Subject]
		ids[all[i].Subject] = append(own[:i/7:i/7], own[i/7+1:]...)
	}
	rejected, err := k.Send(t.Context(), all)
	require.NoError(t, err)
	require.Len(t, rejected, 2)
	for _, r := range rejected {
		require.Contains(t, []string{all[100].ID, all[333].ID}, r.ID)
		require.ErrorContains(t, r.Err, "MESSAGE_TOO_LARGE")
	}
	require.Equal(t, ids, readTopic(t, c, ids))
}

// inflate makes an event larger than 2,000 bytes, also when it is compressed.
func inflate(e *firehose.Event) {
	var noise []byte
	for n := range 700 {
		noise = fmt.Appendf(noise, "%x", n*n*7919)
	}
	e.JSON = fmt.Appendf(nil, `{"id":%q,"data":%q}`, e.ID, noise)
}

// The client may send the first events of a request while the others are still being buffered. If Kafka rejects that
// batch, the later events must not overtake it.
func TestKafka_KeepsTheOrderWhenAnEarlyBatchIsRejected(t *testing.T) {
	t.Parallel()
	c, k := startKafka(t, kfake.BrokerConfigs(map[string]string{"message.max.bytes": "2000"}))
	all := events(0, 5000)
	ids := map[string][]string{}
	for i := range all {
		all[i].Subject = job
		if i%500 == 2 {
			inflate(&all[i])
		} else {
			ids[job] = append(ids[job], all[i].ID)
		}
	}
	_, err := k.Send(t.Context(), all[:1])
	require.NoError(t, err)
	flushing, stop := context.WithCancel(t.Context())
	var flusher sync.WaitGroup
	flusher.Go(func() { k.KeepFlushing(flushing) })
	rejected, err := k.Send(t.Context(), all[1:])
	stop()
	flusher.Wait()
	require.NoError(t, err)
	require.Len(t, rejected, 10)
	require.Equal(t, ids, readTopic(t, c, ids))
}

func TestKafka_ErrorMessages(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	authority := tlstest.NewAuthority(t, dir)
	cert, key := filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem")
	authority.Issue(cert, key)
	pair, err := tls.LoadX509KeyPair(cert, key)
	require.NoError(t, err)
	pem, err := os.ReadFile(filepath.Join(dir, "ca.pem"))
	require.NoError(t, err)
	roots := x509.NewCertPool()
	require.True(t, roots.AppendCertsFromPEM(pem))

	on := func(o kmsg.ACLOperation) kfake.ACL {
		return kfake.ACL{
			Resource:  kmsg.ACLResourceTypeTopic,
			Name:      topic,
			Pattern:   kmsg.ACLResourcePatternTypeLiteral,
			Operation: o,
			Allow:     true,
		}
	}
	_, k := startKafka(t, kfake.TLS(&tls.Config{Certificates: []tls.Certificate{pair}}), kfake.EnableSASL(),
		kfake.EnableACLs(),
		kfake.User("SCRAM-SHA-512", "perigee", "hush", on(kmsg.ACLOperationDescribe), on(kmsg.ACLOperationWrite)),
		kfake.User("SCRAM-SHA-256", "reader", "hush", on(kmsg.ACLOperationDescribe)))
	fails := func(wantText string) {
		t.Helper()
		_, err := k.Send(t.Context(), events(0, 3))
		require.ErrorContains(t, err, wantText)
		require.NotContains(t, err.Error(), "hush")
	}
	k.User, k.Password, k.Mechanism = "perigee", "hush", "scram-sha-512"
	k.TLS = &tls.Config{RootCAs: x509.NewCertPool()}
	fails("certificate signed by unknown authority")
	k.TLS = &tls.Config{RootCAs: roots}
	k.Password = "wrong"
	fails("wrong password")
	k.Password = "hush"
	k.Topic = "perigee-evnets"
	fails("perigee-evnets")
	k.Topic = topic
	k.User, k.Mechanism = "reader", "scram-sha-256"
	fails("needs the permissions Describe and Write")
	require.ErrorContains(t, k.Check(t.Context()), "lacks the permission Write")
	k.User, k.Mechanism = "perigee", "scram-sha-512"
	require.NoError(t, k.Check(t.Context()))
	_, err = k.Send(t.Context(), events(0, 3))
	require.NoError(t, err)
}

// An error that repeats is the same each time.
func TestKafka_ErrorOmitsLocalPort(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer l.Close()
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			_ = c.(*net.TCPConn).SetLinger(0) // a reset
			c.Close()
		}
	}()
	k := &firehose.Kafka{Brokers: []string{l.Addr().String()}, Topic: topic}
	_, err = k.Send(t.Context(), events(0, 1))
	require.ErrorContains(t, err, l.Addr().String())
	require.NotContains(t, err.Error(), "->")
}

func TestKafka_NeedsATopic(t *testing.T) {
	t.Parallel()
	c, k := startKafka(t)
	k.Topic = "later"
	_, err := k.Send(t.Context(), events(0, 3))
	require.ErrorContains(t, err, "topic later does not exist: create it")
	client, err := kgo.NewClient(kgo.SeedBrokers(c.ListenAddrs()...))
	require.NoError(t, err)
	defer client.Close()
	create, later := kmsg.NewPtrCreateTopicsRequest(), kmsg.NewCreateTopicsRequestTopic()
	later.Topic, later.NumPartitions, later.ReplicationFactor = "later", 1, 1
	create.Topics = append(create.Topics, later)
	_, err = create.RequestWith(t.Context(), client)
	require.NoError(t, err)
	_, err = k.Send(t.Context(), events(0, 3))
	require.NoError(t, err)
}

// Kafka fails while the scheduler crashes. The next leader sends everything, and nothing overtakes.
func TestKafka_OutageAndCrash(t *testing.T) {
	t.Parallel()
	c, k := startKafka(t)
	var down atomic.Bool
	c.Control(func(kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		return nil, errors.New("down"), down.Load()
	})
	w := inRealTime(t)
	w.to = k
	w.start()
	w.job(job)
	// A cluster's first leader sends only the events since it started.
	require.Eventually(t, func() bool { w.emit(job, 1); return w.runner.Stats.Sent.Load() > 0 },
		time.Minute, time.Millisecond)
	before := w.engine.Newest()
	w.emit(job, 100)
	require.Eventually(t, func() bool { return w.runner.Stats.Sent.Load() > 100 }, time.Minute, time.Millisecond)
	down.Store(true)
	w.emit(job, 100)
	require.Eventually(t, w.runner.Stats.Failing.Load, time.Minute, time.Millisecond)
	w.crash()
	w.start()
	w.emit(job, 100)
	down.Store(false)

	var want []string
	events, err := w.engine.After(before, 1<<30)
	require.NoError(t, err)
	for _, p := range events {
		if p.Event.Job == job && p.Event.Type != api.AuditType {
			want = append(want, p.ID.String())
		}
	}
	require.GreaterOrEqual(t, len(want), 300)
	came := readTopic(t, c, map[string][]string{job: want})[job]
	seen := map[string]bool{}
	first := slices.DeleteFunc(came, func(id string) bool {
		prev := seen[id]
		seen[id] = true
		return prev || !slices.Contains(want, id)
	})
	require.Equal(t, want, first)
}

func TestKafka_SplitsABatchThatExceedsASegment(t *testing.T) {
	t.Parallel()
	c, k := startKafka(t)
	c.ControlKey(kmsg.Produce.Int16(), func(r kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		request, size := r.(*kmsg.ProduceRequest), 0
		resp := request.ResponseKind().(*kmsg.ProduceResponse)
		for _, topic := range request.Topics {
			rejection := kmsg.ProduceResponseTopic{Topic: topic.Topic, TopicID: topic.TopicID}
			for _, p := range topic.Partitions {
				size = max(size, len(p.Records))
				rejection.Partitions = append(rejection.Partitions,
					kmsg.ProduceResponseTopicPartition{Partition: p.Partition, ErrorCode: kerr.RecordListTooLarge.Code})
			}
			resp.Topics = append(resp.Topics, rejection)
		}
		return resp, nil, size > 1000
	})
	all, ids := multiJobEvents(500)
	rejected, err := k.Send(t.Context(), all)
	require.NoError(t, err)
	require.Empty(t, rejected)
	require.Equal(t, ids, readTopic(t, c, ids))
}
