import { testLayers } from '../../../test/support/layers.ts';

testLayers('app-runtime');
