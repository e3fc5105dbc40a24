package strict

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"
)

// ToUTF8 converts data to UTF-8 without a byte order mark. It also accepts UTF-16 with or without a mark,
// which some Windows programs write. For other encodings it returns a *SyntaxError with the position of
// the first invalid byte.
func ToUTF8(data []byte) ([]byte, error) {
	switch {
	case bytes.HasPrefix(data, []byte("\ufeff")):
		data = data[len("\ufeff"):]
	case bytes.HasPrefix(data, []byte("\xff\xfe\x00\x00")), bytes.HasPrefix(data, []byte("\x00\x00\xfe\xff")):
		return nil, &SyntaxError{Message: "is UTF-32 text: save it as UTF-8"}
	case bytes.HasPrefix(data, []byte("\xff\xfe")):
		return fromUTF16(data[2:], binary.LittleEndian)
	case bytes.HasPrefix(data, []byte("\xfe\xff")):
		return fromUTF16(data[2:], binary.BigEndian)
	// The first character of YAML and JSON is nearly always ASCII.
	case len(data) >= 4 && len(data)%2 == 0 && data[0] != 0 && data[1] == 0 && data[2] != 0 && data[3] == 0:
		return fromUTF16(data, binary.LittleEndian)
	case len(data) >= 4 && len(data)%2 == 0 && data[0] == 0 && data[1] != 0 && data[2] == 0 && data[3] != 0:
		return fromUTF16(data, binary.BigEndian)
	}
	for at := 0; at < len(data); {
		r, size := utf8.DecodeRune(data[at:])
		if r == utf8.RuneError && size == 1 {
			return nil, &SyntaxError{
				At:      PositionOf(data, at),
				Message: fmt.Sprintf("is not valid UTF-8: it has the byte 0x%02X; save it as UTF-8", data[at]),
			}
		}
		at += size
	}
	return data, nil
}

// ToUTF8OrRaw is like ToUTF8, but keeps invalid bytes, for files such as certificates whose comments may use another
// encoding. It also removes the byte order marks that concatenated files have at the start of a line.
func ToUTF8OrRaw(data []byte) []byte {
	if text, err := ToUTF8(data); err == nil {
		data = text
	}
	data = bytes.TrimPrefix(data, []byte("\ufeff"))
	return bytes.ReplaceAll(data, []byte("\n\ufeff"), []byte("\n"))
}

func fromUTF16(data []byte, order binary.ByteOrder) ([]byte, error) {
	units := make([]uint16, len(data)/2)
	for i := range units {
		units[i] = order.Uint16(data[2*i:])
	}
	text := []byte(string(utf16.Decode(units)))
	if len(data)%2 != 0 || bytes.ContainsRune(text, unicode.ReplacementChar) {
		return nil, &SyntaxError{Message: "is damaged UTF-16 text: save it as UTF-8"}
	}
	return text, nil
}

// PositionOf returns the position of the byte at an offset in data.
func PositionOf(data []byte, offset int) Position {
	before := data[:offset]
	line := before[bytes.LastIndexByte(before, '\n')+1:]
	return Position{Line: bytes.Count(before, []byte("\n")) + 1, Column: utf8.RuneCount(line) + 1}
}

// invisibleRunes are characters that are invisible or look like a space. They often come with text copied from
// documents and web pages.
var invisibleRunes = map[rune]string{
	'\u0085': "a next-line character", '\u00a0': "a no-break space", '\u00ad': "a soft hyphen",
	'\u200b': "a zero-width space",
	'\u200e': "a left-to-right mark", '\u200f': "a right-to-left mark", '\u2028': "a line separator",
	'\u2029': "a paragraph separator",
	'\u202f': "a narrow no-break space", '\u2060': "a word joiner", '\u3000': "an ideographic space",
	'\ufeff': "a byte-order mark",
}

// DescribeInvisible returns a name for r, such as "a no-break space (U+00A0)", if r is invisible or looks like a
// space but is not one in YAML and JSON. Otherwise it returns "".
func DescribeInvisible(r rune) string {
	name := invisibleRunes[r]
	if name == "" && r > 0x7f && unicode.IsSpace(r) {
		name = "a space of another width"
	}
	if name == "" {
		return ""
	}
	return fmt.Sprintf("%s (U+%04X)", name, r)
}

// Split splits text at commas. It trims blanks around the items and drops empty ones.
func Split(text string) []string {
	var items []string
	for item := range strings.SplitSeq(text, ",") {
		if item = strings.TrimSpace(item); item != "" {
			items = append(items, item)
		}
	}
	return items
}
