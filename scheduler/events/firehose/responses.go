package firehose

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/perigee-sched/perigee/internal/oauth"
	"github.com/perigee-sched/perigee/internal/retry"
)

const (
	advicePermissions = "the user needs the permissions Describe and Write"
	adviceCodec       = "the broker rejects the compression codec: set firehose.compression to none"
)

// responses classifies Kafka's errors. Only a Final event is dropped. All others wait, because the operator may
// correct the cause. Unless a row says otherwise, the source is twmb/franz-go, pkg/kerr/kerr.go.
var responses = []struct {
	err    error
	class  retry.Class
	advice string
}{
	{kerr.MessageTooLarge, retry.Final, ""},
	{kerr.RecordListTooLarge, retry.Final, ""}, // the batch exceeds the topic's segment.bytes
	{kerr.LeaderNotAvailable, retry.Transient, ""},
	{kerr.UnknownTopicOrPartition, retry.Missing, "create it"},
	{kerr.InvalidTopicException, retry.Denied, "correct the topic in firehose.url"},
	{kerr.TopicAuthorizationFailed, retry.Denied, advicePermissions},
	{kerr.ClusterAuthorizationFailed, retry.Denied, advicePermissions + ", and IdempotentWrite on the cluster"},
	// Brokers do not distinguish an expired token from invalid credentials.
	{kerr.SaslAuthenticationFailed, retry.Expired, "check the credentials for firehose.mechanism"},
	{kerr.UnsupportedSaslMechanism, retry.Denied, "set firehose.mechanism to one that the brokers have enabled"},
	{kerr.UnsupportedCompressionType, retry.Denied, adviceCodec},
	// Azure Event Hubs, for a compressed batch: twmb/franz-go, README and issue 144.
	{kerr.UnsupportedForMessageFormat, retry.Denied, adviceCodec},
	// Not from Kafka, but from the token endpoint.
	{oauth.ErrToken, retry.Denied, "check firehose.oauth and the files that it names"},
}

// classify returns the class of an error. Unlisted errors are transient.
func classify(err error) retry.Class {
	for _, r := range responses {
		if errors.Is(err, r.err) {
			return r.class
		}
	}
	return retry.Transient
}

// withAdvice adds what to do about an error, if that is known.
func withAdvice(err error) error {
	for _, r := range responses {
		if errors.Is(err, r.err) && r.advice != "" {
			return fmt.Errorf("%s: %w", r.advice, err)
		}
	}
	return err
}
