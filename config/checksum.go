package config

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/secret"
	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
	"github.com/perigee-sched/perigee/internal/s3uri"
)

// Checksum is a checksum that must still be read from a URL, as given by sha256_from.
type Checksum struct {
	// Artifact is the index in the artifacts of the spec, or of the workflow task Task.
	Artifact int
	Task     string
	// URL of a file with the checksum: http, https, s3, or file with an absolute path.
	URL      string
	location Problem // position of sha256_from
}

// target returns the artifact that the checksum is for.
func (c *Checksum) target(s *api.Spec) *api.Artifact {
	if c.Task != "" {
		return &s.Tasks[c.Task].Artifacts[c.Artifact]
	}
	return &s.Artifacts[c.Artifact]
}

// jobFileArtifactFields are the fields that only artifacts in job files have.
type jobFileArtifactFields struct {
	// URL to read the checksum from when deploying, instead of sha256. ${uri} is that of the
	// artifact. The file is the output of sha256sum, or the 64 digits alone.
	SHA256From string `yaml:"sha256_from"`
}

// MaxChecksumSize is the maximum size of a checksum file in bytes.
const MaxChecksumSize = maxChecksum

// Limits for reading a checksum.
const (
	maxChecksum     = 64 << 10 // bytes in its file
	checksumTimeout = 10 * time.Second
)

// checkChecksumURL returns why text is not a valid checksum URL, or "".
func checkChecksumURL(text string) (problem string) {
	u, err := url.Parse(text)
	switch {
	case err != nil || len(text) > 2048:
		return "is not a URL"
	case u.Scheme == "file" && (u.Host == "" || u.Host == "localhost") && path.IsAbs(u.Path):
	case isWebURL(u):
	case u.Scheme == s3uri.Scheme:
		if _, err := s3uri.Parse(text); err != nil {
			return err.Error()
		}
	default:
		return "is not a URL for a checksum: write it as https://host/path, s3://bucket/key, or file:// and a path"
	}
	return ""
}

func isWebURL(u *url.URL) bool {
	return (u.Scheme == "http" || u.Scheme == "https") && u.Hostname() != ""
}

// Resolve reads the checksums that j's file refers to and adds them to the spec. Each file may have 64
// KiB, take 10 s, and hold the output of sha256sum or the bare 64 digits. If any cannot be read, Resolve
// returns an *Error that lists them and leaves j unchanged.
func Resolve(ctx context.Context, client *http.Client, j *Job) error {
	return ResolveWith(ctx, j, func(r api.ChecksumRequest) (string, error) { return ReadChecksum(ctx, client, r) })
}

// ResolveWith is Resolve with another way to read each checksum.
func ResolveWith(ctx context.Context, j *Job, read func(api.ChecksumRequest) (string, error)) (err error) {
	sums := make([]string, len(j.Checksums))
	var problems []Problem
	for i, c := range j.Checksums {
		published := api.Artifact{URI: c.target(&j.Spec).URI} // without its name in the sandbox
		sums[i], err = read(api.ChecksumRequest{From: c.URL, File: published.FileName()})
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err != nil {
			p := c.location
			p.jobs = []string{j.Spec.Job}
			p.Message, p.err = fmt.Sprintf("%s: %v", secret.MaskURL(c.URL), err), err
			problems = append(problems, p)
		}
		if len(problems) == strict.MaxProblems {
			break
		}
	}
	if len(problems) > 0 {
		return &Error{problems}
	}
	for i, c := range j.Checksums {
		c.target(&j.Spec).SHA256 = sums[i]
	}
	j.Checksums = nil
	return nil
}

// ReadChecksum reads one checksum, also from a file of this machine. Errors continue a sentence about the URL.
func ReadChecksum(ctx context.Context, client *http.Client, r api.ChecksumRequest) (string, error) {
	if problem := checkChecksumURL(r.From); problem != "" {
		return "", errors.New(problem)
	}
	text, err := readChecksumFile(ctx, client, r.From)
	if err != nil {
		return "", err
	}
	return findChecksum(text, r.File)
}

func readChecksumFile(ctx context.Context, client *http.Client, rawURL string) (string, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, checksumTimeout, fmt.Errorf("no response within %s", checksumTimeout))
	defer cancel()
	u, err := url.Parse(rawURL)
	if err != nil {
		return "", err
	}
	if u.Scheme == "file" {
		if err := checkRegular(u.Path); err != nil {
			return "", errors.New(fileErrorText(err))
		}
		f, err := os.Open(u.Path)
		if err != nil {
			return "", errors.New(fileErrorText(err))
		}
		defer f.Close()
		return readLimited(f)
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, api.EscapeQuery(rawURL), nil)
	if err != nil {
		return "", err
	}
	response, err := client.Do(request)
	if err != nil {
		if cause := context.Cause(ctx); cause != nil {
			err = cause
		}
		if inner, ok := errors.AsType[*url.Error](err); ok { // it repeats the URL
			err = inner.Err
		}
		return "", err
	}
	defer response.Body.Close()
	switch response.StatusCode {
	case http.StatusOK:
	case http.StatusNotFound:
		return "", fmt.Errorf("responded with %s: is the build published?", response.Status)
	default:
		return "", fmt.Errorf("responded with %s", response.Status)
	}
	text, err := readLimited(response.Body)
	if cause := context.Cause(ctx); err != nil && cause != nil {
		err = cause
	}
	return text, err
}

func readLimited(r io.Reader) (string, error) {
	data, err := io.ReadAll(io.LimitReader(r, maxChecksum+1))
	switch {
	case err != nil:
		return "", err
	case len(data) > maxChecksum:
		return "", fmt.Errorf("is more than %d bytes long, which is too long for a file of checksums", maxChecksum)
	}
	return string(strict.ToUTF8OrRaw(data)), nil
}

// checksumLine matches a line of sha256sum output: with or without a file name, in text or binary mode,
// escaped or not. checksumTag matches a line of sha256sum --tag.
var (
	checksumLine = lazyregexp.New(`^\\?([0-9a-fA-F]{64})(?:[ \t]+\*?(.+))?$`)
	checksumTag  = lazyregexp.New(`^SHA256 \((.+)\) = ([0-9a-fA-F]{64})$`)
)

// findChecksum returns the checksum of a file: from the line with its name, or else the only one in text.
func findChecksum(text, name string) (string, error) {
	var only string
	n := 0
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		sum, file := "", ""
		if m := checksumLine().FindStringSubmatch(line); m != nil {
			sum, file = m[1], m[2]
		} else if m := checksumTag().FindStringSubmatch(line); m != nil {
			sum, file = m[2], m[1]
		} else {
			continue
		}
		if n++; path.Base(file) == name {
			return strings.ToLower(sum), nil
		}
		only = sum
	}
	switch n {
	case 0:
		return "", fmt.Errorf("has no SHA-256: it must be 64 hexadecimal digits, or the output of sha256sum")
	case 1:
		_, err := hex.DecodeString(only)
		return strings.ToLower(only), err
	}
	return "", fmt.Errorf("has %d checksums, and none is that of %s", n, name)
}
