package signature

import (
	"encoding/base64"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/secure-systems-lab/go-securesystemslib/dsse"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
	"github.com/perigee-sched/perigee/scheduler/verify/registry"
)

// bundle is a signature in Sigstore's format, as far as keys need it.
type bundle struct {
	Envelope *struct {
		Type       string `json:"payloadType"`
		Payload    []byte `json:"payload"`
		Signatures []struct {
			Sig []byte `json:"sig"`
		} `json:"signatures"`
	} `json:"dsseEnvelope"`
	Message *struct {
		Signature []byte `json:"signature"`
	} `json:"messageSignature"`
	// Legacy is the signature in cosign's older format.
	Legacy []byte `json:"base64Signature"`
}

// signType is the predicate type of `cosign sign`. Other types attest something else about an image, such as its
// contents.
const signType = "https://sigstore.dev/cosign/sign/v1"

// verifyStatement returns the verified signature in a statement about an image, or nil if none of the keys signed it.
func verifyStatement(s registry.Statement, keys []*key) *api.Signature {
	if s.Bundle == nil {
		return verifySimpleSigning(s, keys)
	}
	var b bundle
	if json.Unmarshal(s.Bundle, &b) != nil || b.Envelope == nil {
		return nil
	}
	var statement struct {
		Type    string `json:"predicateType"`
		Subject []struct {
			Digest      map[string]string `json:"digest"`
			Annotations map[string]any    `json:"annotations"`
		} `json:"subject"`
	}
	if json.Unmarshal(b.Envelope.Payload, &statement) != nil || statement.Type != signType {
		return nil
	}
	message := dsse.PAE(b.Envelope.Type, b.Envelope.Payload)
	for _, subject := range statement.Subject {
		if "sha256:"+subject.Digest["sha256"] != s.Digest {
			continue
		}
		for _, k := range keys {
			for _, sig := range b.Envelope.Signatures {
				if k.hasSigned(message, sig.Sig) {
					return k.signature(s.Digest, formatAnnotations(subject.Annotations))
				}
			}
		}
	}
	return nil
}

// verifySimpleSigning is verifyStatement for the statements of older versions of cosign.
func verifySimpleSigning(s registry.Statement, keys []*key) *api.Signature {
	var statement struct {
		Critical struct {
			Image struct {
				Digest string `json:"docker-manifest-digest"`
			} `json:"image"`
		} `json:"critical"`
		Optional map[string]any `json:"optional"`
	}
	sig, err := base64.StdEncoding.DecodeString(s.Signature)
	if err != nil || json.Unmarshal(s.Payload, &statement) != nil || statement.Critical.Image.Digest != s.Digest {
		return nil
	}
	for _, k := range keys {
		if k.hasSigned(s.Payload, sig) {
			return k.signature(s.Digest, formatAnnotations(statement.Optional))
		}
	}
	return nil
}

// parseDetached returns the signature in a detached signature file, or nil if the file is not in one of cosign's
// formats.
func parseDetached(text []byte) []byte {
	var b bundle
	if json.Unmarshal(text, &b) == nil {
		if b.Message != nil {
			return b.Message.Signature
		}
		return b.Legacy
	}
	sig, err := base64.StdEncoding.DecodeString(strings.TrimSpace(string(text)))
	if err != nil {
		return nil
	}
	return sig
}

// formatAnnotations formats the annotations set with cosign's -a, as name=value.
func formatAnnotations(all map[string]any) string {
	var texts []string
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if value, ok := all[name].(string); ok {
			texts = append(texts, name+"="+value)
		}
	}
	return strings.Join(texts, ", ")
}

var commitPattern = lazyregexp.New(`(?i)\b(?:commit|revision|sha|githash)[\s:=]+([0-9a-f]{7,64})\b`)

// commitIn returns the commit that a signer has named.
func commitIn(note string) string {
	if m := commitPattern().FindStringSubmatch(note); m != nil {
		return m[1]
	}
	return ""
}
