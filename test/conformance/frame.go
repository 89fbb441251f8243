package conformance

import (
	"crypto/rand"
	"encoding/binary"
	"math"
	"slices"
)

// The proxies handle WebSocket frames (RFC 6455, section 5.2) themselves. A library would hide the
// masks, fragments and control frames that the cases check and inject.
const (
	opContinuation = 0x0
	opText         = 0x1
	opClose        = 0x8
	opPing         = 0x9
	opPong         = 0xa

	finalBit = 0x80 // of the first byte
	maskBit  = 0x80 // of the second byte

	// These values of the second byte announce a length of 16 or 64 bits.
	length16 = 126
	length64 = 127

	maskSize = 4
)

// A frame is a control frame, a message, or a fragment of a message.
type frame struct {
	opcode  byte // with the reserved bits, which only an extension may set
	more    bool // another fragment follows
	masked  bool
	payload []byte // without the mask
}

// parseFrame returns the first frame and its size, which is 0 if data has only a part of it.
func parseFrame(data []byte) (f frame, size int) {
	if len(data) < 2 {
		return frame{}, 0
	}
	f = frame{opcode: data[0] &^ finalBit, more: data[0]&finalBit == 0, masked: data[1]&maskBit != 0}
	length, size := uint64(data[1]&^maskBit), 2
	switch {
	case length == length16 && len(data) >= 4:
		length, size = uint64(binary.BigEndian.Uint16(data[2:])), 4
	case length == length64 && len(data) >= 10:
		length, size = binary.BigEndian.Uint64(data[2:]), 10
	case length >= length16:
		return frame{}, 0
	}
	if f.masked {
		size += maskSize
	}
	if len(data) < size || uint64(len(data)-size) < length {
		return frame{}, 0
	}
	f.payload = slices.Clone(data[size:][:length])
	if f.masked {
		applyMask(f.payload, data[size-maskSize:size])
	}
	return f, size + len(f.payload)
}

// bytes encodes the frame.
func (f frame) bytes() []byte {
	data := []byte{f.opcode | finalBit, 0}
	if f.more {
		data[0] = f.opcode
	}
	switch length := len(f.payload); {
	case length < length16:
		data[1] = byte(length)
	case length <= math.MaxUint16:
		data[1] = length16
		data = binary.BigEndian.AppendUint16(data, uint16(length))
	default:
		data[1] = length64
		data = binary.BigEndian.AppendUint64(data, uint64(length))
	}
	if !f.masked {
		return append(data, f.payload...)
	}
	key := make([]byte, maskSize)
	_, _ = rand.Read(key) // it never fails
	data[1] |= maskBit
	data = slices.Concat(data, key, f.payload)
	applyMask(data[len(data)-len(f.payload):], key)
	return data
}

func applyMask(payload, key []byte) {
	for i := range payload {
		payload[i] ^= key[i%maskSize]
	}
}
