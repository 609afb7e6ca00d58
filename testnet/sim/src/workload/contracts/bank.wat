;; The simulator's contract: a bank of tokens and of native deposits. `checkers/contracts/bank.rs` is its model.
;;
;; An input is a holder's byte and an i64 amount. A key is the letter of a book and the holder, and a value is an i64.
;; An output or an event is the code's edition and a value.
;;
;; Memory: 0 book, 1 holder, 2 amount, 15 edition, 16 value, 32 payment, 64 context, 192 the previous op.
(module
  (import "witan1" "input" (func $input (param i32 i32) (result i32)))
  (import "witan1" "context" (func $context (param i32 i32) (result i32)))
  (import "witan1" "op" (func $op (param i32 i32 i32) (result i32)))
  (import "witan1" "get" (func $get (param i32 i32 i32 i32) (result i32)))
  (import "witan1" "put" (func $put (param i32 i32 i32 i32)))
  (import "witan1" "delete" (func $delete (param i32 i32)))
  (import "witan1" "pay" (func $pay (param i32)))
  (import "witan1" "emit" (func $emit (param i32 i32)))
  (import "witan1" "output" (func $output (param i32 i32)))
  (import "witan1" "fail" (func $fail (param i32)))
  (memory (export "memory") 1)

  (func $start
    (drop (call $input (i32.const 1) (i32.const 9)))
    (drop (call $context (i32.const 64) (i32.const 92))))
  (start $start)

  (func $amount (result i64) (i64.load (i32.const 2)))

  (func $load (param $book i32) (result i64)
    (i32.store8 (i32.const 0) (local.get $book))
    (i64.store (i32.const 16) (i64.const 0))
    (drop (call $get (i32.const 0) (i32.const 2) (i32.const 16) (i32.const 8)))
    (i64.load (i32.const 16)))

  (func $store (param $book i32) (param $value i64)
    (if (i64.lt_s (local.get $value) (i64.const 0)) (then (call $fail (local.get $book))))
    (i32.store8 (i32.const 0) (local.get $book))
    (i64.store (i32.const 16) (local.get $value))
    (if (i64.eqz (local.get $value))
      (then (call $delete (i32.const 0) (i32.const 2)))
      (else (call $put (i32.const 0) (i32.const 2) (i32.const 16) (i32.const 8))))
    (call $emit (i32.const 15) (i32.const 9))
    (call $output (i32.const 15) (i32.const 9)))

  (func $add (param $book i32) (param $delta i64)
    (call $store (local.get $book) (i64.add (call $load (local.get $book)) (local.get $delta))))

  ;; The books: s (0x73) supply, t (0x74) tokens, d (0x64) deposits, c (0x63) clock, u (0x75) upgrades.
  (func (export "_init")
    (call $add (i32.const 0x73) (call $amount))
    (call $add (i32.const 0x74) (call $amount)))

  (func (export "_migrate") (call $add (i32.const 0x75) (i64.const 1)))

  (func (export "debit") (call $add (i32.const 0x74) (i64.sub (i64.const 0) (call $amount))))

  ;; It takes its amount from the previous op, a call of "debit", whose input starts at byte 46.
  (func (export "credit")
    (drop (call $op (i32.sub (i32.load (i32.const 152)) (i32.const 1)) (i32.const 192) (i32.const 55)))
    (call $add (i32.const 0x74) (i64.load (i32.const 239))))

  (func (export "balance")
    (drop (call $load (i32.const 0x74)))
    (call $output (i32.const 15) (i32.const 9)))

  (func (export "deposit") (call $add (i32.const 0x64) (i64.load (i32.const 136))))

  (func (export "withdraw")
    (call $add (i32.const 0x64) (i64.sub (i64.const 0) (call $amount)))
    (i64.store (i32.const 32) (call $amount))
    (call $pay (i32.const 32)))

  (func (export "stamp") (call $store (i32.const 0x63) (i64.load (i32.const 128))))

  ;; It mints a token, which running out of fuel must undo.
  (func (export "spin")
    (call $add (i32.const 0x74) (i64.const 1))
    (loop $forever (br $forever)))

  ;; The edition is the module's last byte, so that an upgrade can change it.
  (data (i32.const 15) "\00"))
