package config

import (
	"fmt"
	"net/url"
	"path/filepath"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

// Firehose configures where all events are sent.
type Firehose struct {
	URL      string `yaml:"url" unset:"none, there is no firehose" help:"Where the leader sends all events: kafka://host:9092,host:9092/topic for Kafka; file:///var/log/perigee/events.jsonl for a file on its machine. See docs/operators/firehose.md."`
	TLS      bool   `yaml:"tls" default:"false" help:"Whether Kafka's brokers use TLS."`
	CA       string `yaml:"ca" unset:"the system's" help:"CA certificates that signed those of the brokers, a PEM file."`
	Cert     string `yaml:"cert" unset:"none" help:"Client certificate for the brokers, a PEM file. It is read again for each connection."`
	Key      string `yaml:"key" unset:"none" help:"Private key of that certificate, a PEM file."`
	User     string `yaml:"user" unset:"none" help:"User for SASL authentication with the brokers."`
	Password string `yaml:"password" secret:"true" unset:"none" help:"Password of that user. Set it in the file or the environment: other users of the machine can see flags."`

	Mechanism string `yaml:"mechanism" default:"scram-sha-512" help:"SASL mechanism: scram-sha-512 or scram-sha-256, and with TLS also plain, oauthbearer or aws-msk-iam, which uses the standard AWS credentials."`
	OAuth     OAuth  `yaml:"oauth"`

	Compression string `yaml:"compression" default:"snappy" help:"Codec for Kafka: none, gzip, snappy, lz4 or zstd."`

	Rotate string `yaml:"rotate" default:"256MiB" help:"When to begin a new file: at a size, or day for every midnight (UTC)."`
	Keep   int    `yaml:"keep" default:"40" help:"How many earlier files to keep. Beyond that, the oldest are deleted; 0 keeps all."`
}

var topicName = lazyregexp.New(`^[A-Za-z0-9._-]{1,249}$`)

// Kafka returns the brokers, as host:port, and the destination topic. ok is false for any other destination.
func (f Firehose) Kafka() (brokers []string, topic string, ok bool) {
	rest, ok := strings.CutPrefix(f.URL, "kafka://")
	hosts, topic, _ := strings.Cut(rest, "/")
	if !ok || !topicName().MatchString(topic) || topic == "." || topic == ".." {
		return nil, "", false
	}
	for _, h := range strings.Split(hosts, ",") {
		h = strings.TrimSpace(h)
		if !isHostPort(h, false) {
			return nil, "", false
		}
		brokers = append(brokers, h)
	}
	return brokers, topic, true
}

// File returns the path of the destination file, or "" for any other destination.
func (f Firehose) File() string {
	u, err := url.Parse(f.URL)
	if err != nil || u.Scheme != "file" || u.Host != "" || !filepath.IsAbs(u.Path) || strings.HasSuffix(u.Path, "/") {
		return ""
	}
	return filepath.Clean(u.Path)
}

// RotateAt parses Rotate. It returns 0 for every day.
func (f Firehose) RotateAt() (api.Bytes, error) {
	if f.Rotate == "day" {
		return 0, nil
	}
	var size api.Bytes
	if err := size.UnmarshalText([]byte(f.Rotate)); err != nil || size < api.MiB {
		return 0, fmt.Errorf("%q must be a size of at least 1MiB, or day", f.Rotate)
	}
	return size, nil
}

func (c *checker) checkKafka(f Firehose) {
	c.checkEnum("firehose.compression", f.Compression, "none", "gzip", "snappy", "lz4", "zstd")
	c.checkEnum("firehose.mechanism", f.Mechanism, "scram-sha-512", "scram-sha-256", "plain",
		"oauthbearer", "aws-msk-iam")
	c.checkOAuth("firehose.oauth", f.OAuth)
	bearer := f.Mechanism == "oauthbearer"
	c.require(bearer || !f.OAuth.Enabled(), "firehose.mechanism", "must be oauthbearer when firehose.oauth is set")
	c.require(!bearer || f.OAuth.Enabled(), "firehose.oauth.token_url", "is required with the mechanism oauthbearer")
	if bearer || f.Mechanism == "aws-msk-iam" {
		c.require(f.TLS, "firehose.tls", "must be true with the mechanism %s", f.Mechanism)
		c.require(f.User == "", "firehose.user", "is not used with the mechanism %s: remove it", f.Mechanism)
	}
}
