package usage

import "math"

// peaks has the highest amount of one resource in each period, by the period's number modulo Points.
type peaks [Points]float16

func (p *peaks) raiseTo(period int64, amount float32) {
	p[period%Points] = max(p[period%Points], roundUp(amount))
}

// forget makes the amount of a period unknown. p may be nil.
func (p *peaks) forget(period int64) {
	if p != nil {
		p[period%Points] = unknown
	}
}

// of returns the amount of a period. p may be nil.
func (p *peaks) of(period int64) float16 {
	if p == nil {
		return unknown
	}
	return p[period%Points]
}

// float16 is an amount from 2^-16 to 2^48 with a precision of 0.1%: six bits of exponent and ten of mantissa. It
// sorts like its value. IEEE's half precision ends at 65,504, which is too little for bytes.
type float16 uint16

const (
	unknown float16 = iota
	zero
)

const (
	droppedBits = 23 - 10          // of a float32's mantissa
	lowestBits  = (127 - 16) << 23 // of the float32 2^-16
)

// roundUp returns the smallest float16 that is not below f, so that a peak is never below a measurement.
func roundUp(f float32) float16 {
	switch {
	case f < 0:
		return unknown
	case f == 0:
		return zero
	}
	n := (int64(math.Float32bits(f)) - lowestBits + 1<<droppedBits - 1) >> droppedBits
	return float16(min(max(n, int64(zero)+1), math.MaxUint16))
}

func (f float16) value() float32 {
	switch f {
	case unknown:
		return -1
	case zero:
		return 0
	}
	return math.Float32frombits(uint32(f)<<droppedBits + lowestBits)
}
