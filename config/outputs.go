package config

import (
	"errors"
	"fmt"
	"net/url"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/s3uri"
)

// Outputs configures where files of ended tasks are uploaded to.
type Outputs struct {
	URL         string       `yaml:"url" unset:"none, jobs with outputs are rejected" help:"Where agents upload the outputs of tasks: s3://bucket or s3://bucket/prefix for S3 and compatible stores; https://host/path for an HTTP server that takes PUT. See docs/users/outputs.md."`
	Credentials string       `yaml:"credentials" unset:"none" help:"File with the credentials for outputs.url and jobs.artifact_buckets: for S3 like ~/.aws/credentials, for an HTTP server with its headers, such as Authorization: Bearer …. The scheduler reloads it when it changes. Agents get presigned URLs for S3, but an HTTP server's headers as they are."`
	AWSChain    bool         `yaml:"aws_chain" default:"false" help:"Whether S3 credentials come from the standard AWS sources instead of outputs.credentials: environment, web identity, shared files, container role, instance role."`
	AWSProfile  string       `yaml:"aws_profile" unset:"AWS_PROFILE, or default" help:"Profile in the shared AWS files, for outputs.aws_chain. It overrides keys in the environment."`
	Endpoint    string       `yaml:"endpoint" unset:"that of AWS in the region" help:"URL of the S3 service: https://minio.example.com:9000. Schedulers and agents must reach it."`
	Region      string       `yaml:"region" default:"us-east-1" help:"Region of the bucket."`
	Addressing  string       `yaml:"addressing" unset:"host for AWS buckets without dots, else path" help:"Where requests name the bucket: host, as in bucket.s3.example.com, or path, as in s3.example.com/bucket."`
	Logs        bool         `yaml:"logs" default:"false" help:"Whether the logs of all tasks are uploaded as well, so that they can be read when the agent is gone."`
	Timeout     api.Duration `yaml:"timeout" default:"10m" help:"How long the upload of one task may take. Until it ends, the task keeps its resources."`
	Size        api.Bytes    `yaml:"size" default:"20GiB" help:"How many bytes one task may upload. Files beyond that are left out, and its message says so."`
}

// Store returns the base URL of uploaded objects, and whether it is an S3 bucket. It returns nil if no store is
// configured.
func (o Outputs) Store() (base *url.URL, isS3 bool, err error) {
	if o.URL == "" {
		return nil, false, nil
	}
	u, err := url.Parse(o.URL)
	if err != nil || u.RawQuery != "" || u.Fragment != "" || u.User != nil {
		return nil, false, errors.New("must be written as s3://bucket/prefix or https://host/path; " +
			"credentials are in a file of their own")
	}
	switch u.Scheme {
	case "http", "https":
		if u.Hostname() == "" {
			return nil, false, fmt.Errorf("%q names no host", o.URL)
		}
		return u, false, nil
	case "s3":
	default:
		return nil, false, fmt.Errorf("%q is not a store: write it as s3://bucket/prefix or https://host/path", o.URL)
	}
	if !s3uri.IsBucket(u.Host) {
		return nil, true, fmt.Errorf("%q does not name a bucket: write it as s3://bucket/prefix", o.URL)
	}
	if base = o.BucketURL(u.Host); base != nil { // otherwise, outputs.endpoint has the problem
		base.Path += u.Path
	}
	return base, true, nil
}

// BucketURL returns the URL of a bucket, or nil if the endpoint is invalid.
func (o Outputs) BucketURL(bucket string) *url.URL {
	base := o.endpointURL()
	if base == nil {
		return nil
	}
	// AWS's wildcard certificate covers one label, so a bucket with dots cannot be in the host name.
	preferHost := strings.HasSuffix(base.Hostname(), ".amazonaws.com") && !strings.Contains(bucket, ".")
	if o.Addressing == "host" || o.Addressing == "" && preferHost {
		base.Host, base.Path = bucket+"."+base.Host, ""
	} else {
		base.Path = "/" + bucket
	}
	return base
}

// endpointURL returns the URL of the S3 service, or nil if it is invalid.
func (o Outputs) endpointURL() *url.URL {
	if o.Endpoint == "" {
		return &url.URL{Scheme: "https", Host: "s3." + o.Region + ".amazonaws.com"}
	}
	u, err := url.Parse(o.Endpoint)
	if err != nil || !isWebURL(u) || strings.Trim(u.Path, "/")+u.RawQuery != "" {
		return nil
	}
	return u
}

// Upload returns the executors' upload settings, or nil if no store is configured.
func (o Outputs) Upload() *api.Upload {
	if o.URL == "" {
		return nil
	}
	return &api.Upload{Logs: o.Logs, Within: o.Timeout, Size: o.Size}
}

func (c *checker) checkOutputCredentials(o Outputs, isS3 bool) {
	c.require(!isS3 || o.Credentials != "" || o.AWSChain, "outputs.credentials",
		"is missing: a bucket needs the file with its keys, or outputs.aws_chain: true")
	c.require(!o.AWSChain || o.Credentials == "", "outputs.aws_chain",
		"conflicts with outputs.credentials: set only one")
	c.require(!o.AWSChain || isS3, "outputs.aws_chain", "needs an s3:// URL in outputs.url or jobs.artifact_buckets")
	c.require(o.AWSProfile == "" || o.AWSChain, "outputs.aws_profile", "needs outputs.aws_chain: true")
}
