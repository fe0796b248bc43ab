//! Checks that the eight numbers of an RSA private key belong together.
//!
//! Each number occurs in an equation with others, so a change to any one of them is detected. The primes are not tested
//! for primality.

use rsa::BigUint;
use zeroize::Zeroizing;

/// Checks the big-endian numbers of a key, in the order and with the names of RFC 8017, 3.2: the modulus `n`, the
/// exponents `e` and `d`, the primes `p` and `q`, their exponents `dp` and `dq`, and the coefficient `qi`.
///
/// # Errors
/// The first equation that does not hold.
#[expect(clippy::arithmetic_side_effects, reason = "big integers do not overflow, and no divisor is zero")]
pub(super) fn check(numbers: &[&[u8]; 8]) -> Result<(), &'static str> {
    let [n, e, d, p, q, dp, dq, qi] = numbers.map(|bytes| Zeroizing::new(BigUint::from_bytes_be(bytes)));
    let one = BigUint::from(1_u8);
    if *p <= one || *q <= one {
        return Err("a factor of the RSA key is not a prime number");
    }
    if &*p * &*q != *n {
        return Err("modulus of the RSA key is not the product of its primes");
    }
    let (p_minus_1, q_minus_1) = (Zeroizing::new(&*p - &one), Zeroizing::new(&*q - &one));
    let ed = Zeroizing::new(&*e * &*d);
    // `e * d` must be congruent to 1 modulo `p - 1` and `q - 1`. If a prime is 2, that modulus is 1 and every remainder
    // is 0. So the remainder is compared with `1 % modulus` instead of 1.
    let is_inverse_modulo = |modulus: &BigUint| &*ed % modulus == &one % modulus;
    if !is_inverse_modulo(&p_minus_1) || !is_inverse_modulo(&q_minus_1) {
        return Err("private exponent of the RSA key does not match the public exponent");
    }
    if *dp != &*d % &*p_minus_1 || *dq != &*d % &*q_minus_1 {
        return Err("exponents of the RSA key's primes do not match its private exponent");
    }
    if (&*qi * &*q) % &*p != one || *qi >= *p {
        return Err("coefficient of the RSA key does not match its primes");
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_is_no_factor_of_a_key() {
        let numbers: [&[u8]; 8] = [&[7], &[5], &[5], &[7], &[1], &[5], &[0], &[1]];
        assert!(check(&numbers).unwrap_err().contains("not a prime"));
    }
}
