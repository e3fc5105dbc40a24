// Package s3uri parses the s3:// URIs of artifacts, and decides which of them a team may read. It does no I/O.
package s3uri

import (
	"errors"
	"fmt"
	"net/url"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

// Scheme is the scheme of objects in buckets.
const Scheme = "s3"

// maxKey is S3's limit on the length of a key, in bytes.
const maxKey = 1024

var bucketName = lazyregexp.New(`^[a-z0-9][a-z0-9.-]{1,61}[a-z0-9]$`)

// Object is an object in a bucket.
type Object struct {
	Bucket string
	Key    string // unescaped
}

// String returns the object's URI.
func (o Object) String() string {
	return (&url.URL{Scheme: Scheme, Host: o.Bucket, Path: "/" + o.Key}).String()
}

// Is reports whether a URI has the scheme s3. It need not be valid.
func Is(uri string) bool {
	scheme, _, ok := strings.Cut(uri, ":")
	return ok && strings.EqualFold(scheme, Scheme)
}

// IsBucket reports whether name is a valid name of a bucket.
func IsBucket(name string) bool { return bucketName().MatchString(name) }

// Parse parses s3://bucket/key. Errors continue a sentence about the URI, and do not quote it.
func Parse(uri string) (Object, error) {
	o, err := parsePrefix(uri)
	if err == nil && o.Key == "" {
		return Object{}, errors.New("names no object: write it as s3://bucket/key")
	}
	return o, err
}

// parsePrefix is Parse with an optional key.
func parsePrefix(uri string) (Object, error) {
	u, err := url.Parse(uri)
	switch {
	case err != nil || u.Scheme != Scheme || !IsBucket(u.Host):
		return Object{}, errors.New("is not a path in a bucket: write it as s3://bucket/path")
	case u.User != nil || strings.ContainsAny(uri, "?#"):
		return Object{}, errors.New("must not have a login, a query or a fragment: in a key, write ? as %3F and # as %23")
	case strings.Contains(strings.ToLower(uri), "%2f"):
		return Object{}, errors.New("has an escaped slash: write it as /")
	}
	key := strings.TrimPrefix(u.Path, "/")
	if err := checkKey(key); key != "" && err != nil {
		return Object{}, err
	}
	return Object{Bucket: u.Host, Key: key}, nil
}

// checkKey rejects keys that a store, or a proxy in front of it, might resolve to an object outside of a grant.
func checkKey(key string) error {
	if len(key) > maxKey {
		return fmt.Errorf("has a key of %d bytes: at most %d are allowed", len(key), maxKey)
	}
	if strings.ContainsAny(key, `\%;`) || strings.ContainsFunc(key, unicode.IsControl) || !utf8.ValidString(key) {
		return errors.New(`has \, %, ; or an unprintable character in its key, which stores read differently`)
	}
	for segment := range strings.SplitSeq(key, "/") {
		if name := strings.TrimSpace(segment); name == "" || name == "." || name == ".." {
			return errors.New(`has a path segment that is empty, "." or "..": write the key without it`)
		}
	}
	return nil
}
