/**
 * A whole text message, or a control frame.
 */
export type Frame = {
    opcode: number;
    payload: Buffer;
};
/** Turns a server's bytes into messages and control frames, however they are split. */
export class FrameDecoder {
    /** Whether the server has broken the protocol. Nothing is decoded after that. */
    isBroken: boolean;
    /**
     * Returns what the chunk completes. It never throws.
     * @param {Buffer} chunk
     */
    decode(chunk: Buffer): Frame[];
    #private;
}
export namespace OPCODE {
    let continuation: number;
    let text: number;
    let close: number;
    let ping: number;
    let pong: number;
}
/**
 * A whole text message, or a control frame.
 * @typedef {{ opcode: number, payload: Buffer }} Frame
 */
/**
 * Returns a final, masked frame.
 * @param {number} opcode
 * @param {Uint8Array} payload
 */
export function encodeFrame(opcode: number, payload: Uint8Array): Buffer<ArrayBuffer>;
