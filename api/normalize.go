package api

import (
	"crypto/sha256"
	"encoding/hex"
	"strings"
	"unicode"
)

// MaxJobSegment is the maximum length of a segment of a job key.
const MaxJobSegment = 63

// NormalizeName converts a name from another scheduler to a segment of a job key: TestService and test_service both
// become test-service.
func NormalizeName(old string) string {
	var b strings.Builder
	letters := []rune(old)
	for i, r := range letters {
		switch {
		case unicode.IsUpper(r) && i > 0 &&
			(unicode.IsLower(letters[i-1]) || unicode.IsDigit(letters[i-1]) ||
				i+1 < len(letters) && unicode.IsLower(letters[i+1])):
			b.WriteByte('-')
			fallthrough
		default:
			if r == '_' || r == '.' {
				r = '-'
			}
			b.WriteRune(unicode.ToLower(r))
		}
	}
	parts := strings.FieldsFunc(b.String(), func(r rune) bool { return r == '-' })
	name := strings.Join(parts, "-")
	if len(name) > MaxJobSegment {
		sum := sha256.Sum256([]byte(old))
		name = strings.TrimRight(name[:MaxJobSegment-9], "-") + "-" + hex.EncodeToString(sum[:4])
	}
	return name
}
