package daemon

import (
	"fmt"
	"log/slog"
	"time"

	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/internal/s3uri"
	"github.com/perigee-sched/perigee/scheduler/tasks/outputs"
	"github.com/perigee-sched/perigee/scheduler/verify/buckets"
)

// openStores sets the signer of s3:// artifacts, and returns the output store, or nil. They share their credentials.
func (p *process) openStores() (outputs.Store, error) {
	if p.Config.Outputs.URL == "" && p.Config.Jobs.ArtifactBuckets == "" {
		return nil, nil
	}
	credentials, err := OutputCredentials(p.Config.Outputs, p.now, p.Log.With("part", "outputs"))
	if err != nil {
		return nil, err
	}
	if p.Config.Jobs.ArtifactBuckets != "" {
		p.presign = newPresigner(p.Config.Outputs, credentials)
	}
	return OutputStore(p.Config, credentials)
}

func newPresigner(c config.Outputs, credentials outputs.Provider) buckets.Presigner {
	return func(method string, o s3uri.Object) (string, error) {
		bucket := outputs.Remote{Base: c.BucketURL(o.Bucket), S3: true, Region: c.Region, Credentials: credentials}
		return bucket.Presign(method, o.Key)
	}
}

// OutputCredentials returns the provider of the output store's credentials. A file is read immediately. The AWS chain
// is resolved on first use, so that an outage of STS cannot keep a scheduler from starting.
func OutputCredentials(c config.Outputs, now func() time.Time, log *slog.Logger) (outputs.Provider, error) {
	if c.AWSChain {
		return outputs.Cached(outputs.AWSChain{Region: c.Region, Profile: c.AWSProfile}.Fetch, log), nil
	}
	if c.Credentials == "" {
		return outputs.Static(outputs.Credentials{}), nil
	}
	read := outputs.ReadHeaders
	if _, isS3, _ := c.Store(); isS3 || c.URL == "" { // without a URL, they are for artifacts
		read = outputs.ReadKeys
	}
	file := &reloader[outputs.Credentials]{
		name: "outputs.credentials", paths: []string{c.Credentials}, now: now, log: log,
		load: func() (outputs.Credentials, error) { return read(c.Credentials) },
	}
	if err := file.read(); err != nil {
		return nil, fmt.Errorf("outputs.credentials: %w", err)
	}
	return func() (outputs.Credentials, error) { return file.get(), nil }, nil
}

// OutputStore returns the output store, or nil if none is configured.
func OutputStore(c *config.Server, credentials outputs.Provider) (outputs.Store, error) {
	base, isS3, err := c.Outputs.Store()
	if base == nil || err != nil {
		return nil, err
	}
	store := outputs.NewRemote(base, EgressTransport(c), credentials)
	store.S3, store.Region = isS3, c.Outputs.Region
	return store, nil
}
